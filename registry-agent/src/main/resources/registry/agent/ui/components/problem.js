// A problem of the health summary, with its causes, its effects and the suggested remediation.
import {firstLine, formatTime, plural, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {instanceHref, nodeHref, serviceHref} from '../lib/router.js';
import {checkStatus, problemStatus, SERF_HEALTH} from '../lib/status.js';
import {Copyable} from './copy.js';
import {DocsLink} from './docs.js';
import {Status} from './status.js';
import {Age, Link} from './text.js';

const MAX_VISIBLE_EFFECTS = 6;

/** The UI page and the documentation page for each kind of problem. */
const KINDS = {
    service: {href: serviceHref, docs: 'guides/troubleshooting.md#a-service-is-down-or-degraded'},
    node: {href: nodeHref, docs: 'guides/troubleshooting.md#an-agent-is-unreachable'},
    haproxy: {href: () => '#/haproxy', docs: 'guides/troubleshooting.md#haproxy-is-out-of-sync'},
    servers: {href: () => '#/cluster', docs: 'guides/outage-recovery.md'},
};

const ProblemLink = ({problem, text = problem.Message}) =>
    html`<${Link} href=${KINDS[problem.Kind].href(problem.Name)} text=${text} primary/>`;

/** @param {{group: object}} props one of the groups that `groupProblems` returns */
export function ProblemCard({group: {problem, effects, remediation}}) {
    const status = problemStatus(problem);
    // A long message has the form "SUMMARY: DETAILS". If a node problem causes other problems
    // (`effects`), the card lists those instead of the details.
    const isSplit = effects.length > 0 || ['servers', 'haproxy'].includes(problem.Kind);
    const [title, details] = isSplit ? problem.Message.split(/: (.*)/s) : [problem.Message];
    const visibleCauses = problem.Causes.filter(cause =>
        problem.Kind !== 'node' || cause.CheckID !== SERF_HEALTH);
    const hasGuide = problem.Kind === 'node' ? visibleCauses.length === 0 : status === 'critical';
    return html`
        <li class="problem ${status}">
            <div class="problem-header">
                <${Status} status=${status}/>
                <h3><${ProblemLink} problem=${problem} text=${title}/></h3>
                ${problem.Since && html`
                    <small class="since">
                        <b><${Age} time=${problem.Since}/></b>
                        <span> since ${formatTime(problem.Since)}</span>
                    </small>`}
            </div>
            ${details && effects.length === 0 && html`
                <p class="advice"><${Advice} text=${details}/></p>`}
            ${visibleCauses.map(cause => html`<${Cause} cause=${cause} service=${problem.Name}/>`)}
            ${effects.length > 0 && html`<${Effects} effects=${effects}/>`}
            ${(remediation || hasGuide) && html`
                <div class="advice muted">
                    ${remediation && html`<${Advice} text=${remediation}/>`}
                    ${hasGuide && html`
                        <${DocsLink} page=${KINDS[problem.Kind].docs}>Troubleshooting<//>`}
                </div>`}
        </li>`;
}

function describeCause(cause) {
    const {CheckID, Name, Output, Changes} = cause;
    if (CheckID === SERF_HEALTH) {
        return 'The agent is unreachable';
    }
    if (checkStatus(cause) === 'maintenance') {
        return `In maintenance: ${Output}`;
    }
    const prefix = Changes > 0 ? `${Changes} changes in a minute: ` : '';
    return prefix + (Output || `${Name} has no output yet`);
}

/** The instances that a check affects, and the check's output. */
function Cause({cause, service}) {
    const {Node, Instances} = cause;
    const count = Instances.length > 0 ? `${plural(Instances.length, 'instance')} on ` : '';
    const [href, text] = Instances.length === 1
        ? [instanceHref(service, Node, Instances[0]), `${Instances[0]} on ${Node}`]
        : [nodeHref(Node), count + Node];
    return html`
        <p class="cause">
            <${Link} href=${href} text=${text}/>${' '}
            <span class="output">${firstLine(describeCause(cause))}</span>
        </p>`;
}

function Effects({effects}) {
    const list = problems => html`
        <ul class="effects">
            ${problems.map(problem => html`
                <li>
                    <${Status} status=${problemStatus(problem)}/>
                    <${ProblemLink} problem=${problem}/>
                </li>`)}
        </ul>`;
    const rest = effects.slice(MAX_VISIBLE_EFFECTS);
    return html`
        ${list(effects.slice(0, MAX_VISIBLE_EFFECTS))}
        ${rest.length > 0 && html`
            <details>
                <summary><span class="disclosure"></span>${rest.length} more affected</summary>
                ${list(rest)}
            </details>`}`;
}

/** A command in double quotes, as in: run "registry leave" on each server. */
const QUOTED_COMMAND = /"((?:journalctl|registry) [^"]+)"/;

/** A command after a colon. It ends at the first ". " outside quotes, or at the end of the text. */
const TRAILING_COMMAND = /(?<=: )((?:curl|journalctl|registry) (?:'[^']*'|\\.|[^'\\])+?)(?:\. |$)/;

const COMMAND = new RegExp(`${QUOTED_COMMAND.source}|${TRAILING_COMMAND.source}`);

/** A text from the health summary, with a copy button for each command in it. */
function Advice({text}) {
    // Splitting at a pattern with two groups puts the plain text at every third position.
    return text.split(COMMAND).map((part, position) => position % 3 === 0
        ? sanitize(part)
        : part && html`<${Copyable} text=${part}/> `);
}
