// A problem of the health summary, with its causes, the affected services and the advice.
import {request, url} from '../lib/api.js';
import {remoteDatacenter} from '../lib/config.js';
import {
    firstLine,
    formatTime,
    isPastable,
    plural,
    sanitize,
    shellArgument,
    shellQuote,
} from '../lib/format.js';
import {checkLabel} from '../lib/history.js';
import {html} from '../lib/html.js';
import {usePlaceState} from '../lib/place.js';
import {instanceHref, nodeHref, serviceHref} from '../lib/router.js';
import {checkStatus, problemStatus, SERF_HEALTH, urgency} from '../lib/status.js';
import {serviceState} from '../lib/summary.js';
import {Action} from './action.js';
import {Copyable} from './copy.js';
import {DocsLink} from './docs.js';
import {Section} from './page.js';
import {Status} from './status.js';
import {List} from './table.js';
import {Age, Link, Name, OutputAge} from './text.js';

const MAX_VISIBLE_EFFECTS = 20;

/** The documentation for the kinds of problems that have their own guide. */
const GUIDES = {
    no_leader: 'guides/troubleshooting.md#no-cluster-leader',
    server_unavailable: 'guides/troubleshooting.md#an-agent-is-unreachable',
    certificate_expiry: 'guides/tls.md#renew-a-certificate',
    acl_replication: 'guides/replicate-acls.md',
    acl_mismatch: 'guides/enable-acls.md',
    heap_usage: 'guides/sizing.md#prevent-out-of-memory-errors',
    checks_failing: 'guides/troubleshooting.md#a-service-is-down-or-degraded',
    requests_failing: 'guides/troubleshooting.md#requests-fail-although-all-checks-pass',
    instances_unreachable: 'guides/troubleshooting.md#haproxy-returns-503',
    no_instances: 'guides/troubleshooting.md#a-service-is-missing-from-the-catalog',
    registration_failed: 'guides/troubleshooting.md#a-service-is-missing-from-the-catalog',
    node_unreachable: 'guides/troubleshooting.md#an-agent-is-unreachable',
    haproxy_no_instance: 'guides/troubleshooting.md#haproxy-returns-503',
    haproxy_certificate: 'guides/haproxy-tls.md#renew-haproxy-certificates',
    haproxy_check_failing: 'guides/troubleshooting.md#haproxy-returns-503',
    haproxy_out_of_sync: 'guides/troubleshooting.md#haproxy-is-out-of-sync',
};

function subjectHref({Subject, Name: name, Services}) {
    switch (Subject) {
        case 'service':
            // A rejected registration has no name, and a rejected node has no service either.
            return name || Services.length > 0 ? serviceHref(name || Services[0]) : '#/nodes';
        case 'node':
            return name ? nodeHref(name) : '#/nodes';
        case 'haproxy':
            return '#/haproxy';
        default:
            return '#/cluster';
    }
}

/** A list of problems. It renders nothing if there are none. */
export const ProblemList = ({problems}) => problems.length > 0 && html`
    <div class="problems">
        <${List} items=${problems}>
            ${problem => html`<${ProblemCard} key=${problem.ID} problem=${problem}/>`}
        <//>
    </div>`;

export const ProblemSection = ({problems}) => problems.length > 0
    && html`<${Section} title="Problems"><${ProblemList} problems=${problems}/><//>`;

/**
 * Adds a placeholder for an agent's address to a force-leave in another datacenter. The command
 * only applies to its agent's datacenter, where another node may have the same name.
 */
function withForceLeaveAddress(text) {
    const flag = remoteDatacenter && `-http-addr=${shellQuote(`ADDRESS IN ${remoteDatacenter}`)} `;
    return text.replace(/(^|run: )registry force-leave /, command => command + flag);
}

function ProblemCard({problem}) {
    const {Kind, Subject, Title, Since} = problem;
    const detail = withForceLeaveAddress(problem.Detail ?? '');
    const status = problemStatus(problem);
    const href = subjectHref(problem);
    const isOnOwnPage = href === location.hash.replace(/\?.*/s, '');
    const guide = status !== 'maintenance' && GUIDES[Kind];
    return html`
        <li class="problem ${status} ${Kind === 'no_leader' ? 'current' : ''}">
            <div class="problem-header">
                <${Status} status=${status}/>
                <h3>
                    ${isOnOwnPage
                        ? html`<${Name} text=${Title}/>`
                        : html`<${Link} href=${href} text=${Title} primary/>`}
                </h3>
                ${Since && html`
                    <small class="since">
                        <b><${Age} time=${Since}/></b><span> since ${formatTime(Since)}</span>
                    </small>`}
            </div>
            ${detail && html`<p class="problem-detail"><${Name} text=${detail}/></p>`}
            <${Causes} problem=${problem}/>
            ${Subject !== 'service' && html`<${Effects} problem=${problem}/>`}
            <div class="actions">
                <${Advice} steps=${problem.Advice}/>
                ${problem.Dismissible && html`<${DismissAction} problem=${problem}/>`}
                ${guide && html`<${DocsLink} page=${guide}>Troubleshooting<//>`}
            </div>
        </li>`;
}

function describeCause(cause, problem) {
    const {Node, CheckID, Status, Output, Changes} = cause;
    if (CheckID === SERF_HEALTH) {
        return 'The agent is unreachable';
    }
    if (checkStatus(cause) === 'maintenance') {
        return `In maintenance: ${Output}`;
    }
    if (problem.Causes.some(each => each.Node === Node && checkStatus(each) === 'maintenance')) {
        const label = checkLabel({...cause, ServiceName: problem.Name});
        return `Check ${label} is ${Status}${Output && `: ${Output}`}`;
    }
    const prefix = Changes > 0 ? `${Changes} changes in a minute: ` : '';
    return prefix + (Output || `${cause.Name} has no output`);
}

/** The failing checks, each with the instances that it affects and its output. */
function Causes({problem}) {
    const row = cause => {
        const {Node, Instances} = cause;
        const count = Instances.length > 0 ? `${plural(Instances.length, 'instance')} on ` : '';
        const [href, text] = Instances.length === 1 && problem.Subject === 'service'
            ? [instanceHref(problem.Name, Node, Instances[0]), `${Instances[0]} on ${Node}`]
            : [nodeHref(Node), count + Node];
        return html`
            <p class="cause">
                <${Link} href=${href} text=${text}/>${' '}
                <span class="output">${firstLine(describeCause(cause, problem))}</span>${' '}
                ${!cause.Changes && html`<${OutputAge} check=${cause}/>`}
            </p>`;
    };
    // The only cause of an unreachable node would repeat the title.
    return problem.Kind !== 'node_unreachable' && problem.Causes.map(row);
}

/** Links to the affected services that are not healthy. */
function Effects({problem}) {
    const [open, setOpen] = usePlaceState(`effects of ${problem.ID}`, false);
    const list = states => html`
        <ul class="effects">
            ${states.map(state => html`
                <li>
                    <${Status} status=${problemStatus(state)}/>
                    <${Link} href=${serviceHref(state.Name)} text=${state.Name} primary/>
                </li>`)}
        </ul>`;
    const states = problem.Services.map(serviceState).filter(Boolean)
        .sort((one, other) => urgency(problemStatus(one)) - urgency(problemStatus(other)));
    const rest = states.slice(MAX_VISIBLE_EFFECTS);
    return states.length > 0 && html`
        ${list(states.slice(0, MAX_VISIBLE_EFFECTS))}
        ${rest.length > 0 && html`
            <details open=${open} onToggle=${event => setOpen(event.target.open)}>
                <summary><span class="disclosure"></span>${rest.length} more affected</summary>
                ${list(rest)}
            </details>`}`;
}

const Advice = ({steps}) => steps.filter(step => isPastable(step.Command)).map(step => html`
    <p class="advice">
        ${sanitize(step.Text)}${step.Command
            ? html`: <${Copyable} text=${withForceLeaveAddress(step.Command)}/>`
            : '.'}
    </p>`);

function DismissAction({problem}) {
    const run = () => request('PUT', url`/v1/health/dismiss/${problem.ID}`);
    return html`
        <${Action} label="Dismiss" run=${run}
            command=${() => `registry dismiss ${shellArgument(problem.ID)}`}>
            Removes <b><${Name} text=${problem.Title}/></b> from the health summary for all users.
            Dismiss a problem only if the shutdown was intended.
        <//>`;
}
