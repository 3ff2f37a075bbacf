// The list of recent health changes.
import {useState} from '../vendor/preact.js';
import {firstLine, formatDuration, nameList, plural} from '../lib/format.js';
import {
    changeTerms,
    checkLabel,
    describeChange,
    groupChanges,
    isElection,
    isLeaderlessChange,
    isNodeJoin,
    isRegistrationChange,
    isStateChange,
} from '../lib/history.js';
import {html} from '../lib/html.js';
import {instanceHref} from '../lib/router.js';
import {matches} from '../lib/search.js';
import {SERF_HEALTH, urgency} from '../lib/status.js';
import {Empty, Pending, Section} from './page.js';
import {Status} from './status.js';
import {List} from './table.js';
import {Link, Name, NodeLink, ServiceLink, Time} from './text.js';

/**
 * @param {object} props
 * @param {Result} props.result a result of /v1/health/history
 * @param {string} props.search
 * @param {string} [props.title]
 * @param {function(object): boolean} [props.isDimmed] selects the changes to show dimmed
 */
export function RecentChanges({title = 'Recent changes', result, search, isDimmed = () => false}) {
    const changes = (result.data ?? []).filter(change => matches(search, changeTerms(change)));
    const row = ({routine, changes}) => routine
        ? html`<${RoutineChanges} key=${changes.at(-1).ID} changes=${changes}/>`
        : html`<${Change} key=${changes[0].ID} changes=${changes} dimmed=${isDimmed(changes[0])}/>`;
    let content = html`<${List} items=${groupChanges(changes)}>${row}<//>`;
    if (result.data === undefined) {
        content = html`<${Pending} result=${result}/>`;
    } else if (changes.length === 0) {
        content = html`<${Empty}>No changes to show.<//>`;
    }
    return html`<${Section} title=${title}>${content}<//>`;
}

/** The service, instance or node that a change belongs to. */
function Subject({change}) {
    const {ServiceName, ServiceID, Node, CheckID} = change;
    if (isStateChange(change)) {
        return html`<b><${ServiceLink} name=${ServiceName}/></b>`;
    }
    if (isLeaderlessChange(change)) {
        return html`<b><a href="#/cluster">Cluster</a></b>`;
    }
    if (!ServiceID) {
        const showsCheck = CheckID !== SERF_HEALTH && !isElection(change);
        return html`
            <${NodeLink} name=${Node}/>
            ${showsCheck && html` <small><${Name} text=${change.Name}/></small>`}`;
    }
    const instance = `${ServiceID === ServiceName ? '' : `${ServiceID} `}on ${Node}`;
    const label = [instance, checkLabel(change)].filter(Boolean).join(', ');
    return html`
        <${Link} href=${instanceHref(ServiceName, Node, ServiceID)} text=${ServiceName}/>${' '}
        <small><${Name} text=${label}/></small>`;
}

/**
 * A row for one change, or for consecutive changes of one check. The icon shows the latest status,
 * and the text describes the change with the worst status.
 */
function Change({changes, dimmed}) {
    const [latest] = changes;
    const descriptions = changes.map(describeChange);
    const rank = ({status}) => urgency(status === 'removed' ? 'passing' : status);
    const [worst] = descriptions.toSorted((one, other) => rank(one) - rank(other));
    const duration = formatDuration(Date.parse(latest.Time) - Date.parse(changes.at(-1).Time));
    let note = changes.length > 1 && `${changes.length} changes in ${duration}`;
    if (changes.length === 2 && descriptions[0].status === 'passing') {
        note = `${worst.status === 'maintenance' ? 'Ended' : 'Recovered'} after ${duration}`;
    }
    return html`
        <li class="change ${dimmed ? 'dimmed' : ''}">
            <${Time} time=${latest.Time}/>
            <${Status} status=${descriptions[0].status}/>
            <span class="subject"><${Subject} change=${latest}/></span>
            <span class="detail">
                ${note && html`<span class="tag">${note}</span> `}
                <span class=${worst.isOutput ? 'output' : null}>${firstLine(worst.text)}</span>
            </span>
        </li>`;
}

/** Registrations and similar changes, collapsed into one row. */
function RoutineChanges({changes}) {
    const [open, setOpen] = useState(false);
    const registrations = changes.filter(isRegistrationChange);
    const added = registrations.filter(change => change.To).length;
    const joined = changes.filter(isNodeJoin).length;
    const summary = [
        [added, 'instance', 'registered'],
        [registrations.length - added, 'instance', 'deregistered'],
        [joined, 'node', 'joined'],
    ].filter(([count]) => count > 0).map(([count, noun, verb]) => `${plural(count, noun)} ${verb}`);
    const names = new Set(changes.map(change => change.ServiceName).filter(Boolean));
    return html`
        <li class="routine">
            <details onToggle=${event => setOpen(event.target.open)}>
                <summary class="change">
                    <${Time} time=${changes[0].Time}/>
                    <span class="disclosure"></span>
                    <span class="subject">
                        ${summary.join(', ') || `${plural(changes.length, 'new check')} passed`}
                    </span>
                    <span class="detail">${nameList([...names].sort(), 8)}</span>
                </summary>
                ${open && html`
                    <ul class="list">
                        ${changes.map(change =>
                            html`<${Change} key=${change.ID} changes=${[change]}/>`)}
                    </ul>`}
            </details>
        </li>`;
}
