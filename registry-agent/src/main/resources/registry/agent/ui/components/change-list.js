// The list of recent health changes.
import {useState} from '../vendor/preact.js';
import {firstLine, formatDuration, formatTime, nameList, plural} from '../lib/format.js';
import {
    checkLabel,
    describeChange,
    groupChanges,
    isLeaderlessChange,
    isNodeJoin,
    isRegistrationChange,
    isStateChange,
    searchableChange,
    showsCheckName,
} from '../lib/history.js';
import {html} from '../lib/html.js';
import {instanceHref} from '../lib/router.js';
import {matches} from '../lib/search.js';
import {urgency} from '../lib/status.js';
import {Empty, Pending, Section} from './page.js';
import {Status} from './status.js';
import {List} from './table.js';
import {Link, Name, NodeLink, ServiceLink, Time} from './text.js';

/**
 * @param {object} props
 * @param {Result} props.result a result of /v1/health/history
 * @param {number} props.limit the number of changes that were requested
 * @param {string} props.search
 * @param {string} [props.title]
 * @param {function(object): boolean} [props.isDimmed] selects the changes to show dimmed
 */
export function RecentChanges({title = 'Recent changes', result, limit, search, isDimmed}) {
    const all = result.data ?? [];
    const changes = all.filter(change => !search || matches(search, searchableChange(change)));
    const isCut = all.length >= limit;
    // The cut may go through the oldest group of instances, and through that of service states.
    const oldest = [true, false].map(is => all.findLast(change => isStateChange(change) === is));
    const row = ({routine, changes}) => routine
        ? html`<${RoutineChanges} key=${changes.at(-1).ID} changes=${changes}
            isCut=${isCut && oldest.some(change => changes.includes(change))}/>`
        : html`<${Change} key=${changes.at(-1).ID} changes=${changes}
            dimmed=${isDimmed?.(changes[0])}/>`;
    const scope = `last ${plural(all.length, 'change')}, since ${formatTime(all.at(-1)?.Time)}`;
    let content = html`<${List} items=${groupChanges(changes)}>${row}<//>`;
    if (result.data === undefined) {
        content = html`<${Pending} result=${result}/>`;
    } else if (all.length === 0) {
        content = html`<${Empty}>No changes to show.<//>`;
    } else if (changes.length === 0) {
        content = html`<${Empty}>Your search has no match in the ${scope}.<//>`;
    }
    return html`
        <${Section} title=${title}>
            ${content}
            ${isCut && html`
                <p class="footnote">
                    Only the ${scope}, are ${search ? 'searched' : 'listed'}. The pages of services
                    and nodes may have older ones.
                </p>`}
        <//>`;
}

/** The service, instance or node that a change belongs to. */
function Subject({change}) {
    const {ServiceName, ServiceID, Node} = change;
    if (isStateChange(change)) {
        return html`<b><${ServiceLink} name=${ServiceName}/></b>`;
    }
    if (isLeaderlessChange(change)) {
        return html`<b><a href="#/cluster">Cluster</a></b>`;
    }
    if (!ServiceID) {
        return html`
            <${NodeLink} name=${Node}/>
            ${showsCheckName(change) && html` <small><${Name} text=${change.Name}/></small>`}`;
    }
    const instance = `${ServiceID === ServiceName ? '' : `${ServiceID} `}on ${Node}`;
    const label = [instance, checkLabel(change)].filter(Boolean).join(', ');
    return html`
        <${Link} href=${instanceHref(ServiceName, Node, ServiceID)} text=${ServiceName}/>${' '}
        <small><${Name} text=${label}/></small>`;
}

/**
 * A row for one change, or for consecutive changes of one check. The icon shows the latest status,
 * and the text describes the change with the worst status. The row expands to all changes.
 */
function Change({changes, dimmed}) {
    const [open, setOpen] = useState(false);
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
                ${note && html`
                    <button type="button" class="tag" aria-expanded=${open}
                        onClick=${() => setOpen(!open)}>${note}</button>${' '}`}
                <span class=${worst.isOutput ? 'output' : null}>${firstLine(worst.text)}</span>
            </span>
        </li>
        ${open && html`<li class="routine"><${SingleChanges} changes=${changes}/></li>`}`;
}

const SingleChanges = ({changes}) => html`
    <ul class="list">
        ${changes.map(change => html`<${Change} key=${change.ID} changes=${[change]}/>`)}
    </ul>`;

/** Registrations, or the same state change of many services, collapsed into one row. */
function RoutineChanges({changes, isCut}) {
    const [open, setOpen] = useState(false);
    const registrations = changes.filter(isRegistrationChange);
    const added = registrations.filter(change => change.To).length;
    const joined = changes.filter(isNodeJoin).length;
    const names = new Set(changes.map(change => change.ServiceName).filter(Boolean));
    const [latest] = changes;
    const summary = [
        [isStateChange(latest) ? names.size : 0, 'service', latest.To || 'no longer monitored'],
        [added, 'instance', 'registered'],
        [registrations.length - added, 'instance', 'deregistered'],
        [joined, 'node', 'joined'],
    ].filter(([count]) => count > 0).map(([count, noun, verb]) => `${plural(count, noun)} ${verb}`);
    const start = formatTime(changes.at(-1).Time);
    return html`
        <li class="routine">
            <details onToggle=${event => setOpen(event.target.open)}>
                <summary class="change">
                    <${Time} time=${latest.Time}/>
                    <span class="disclosure"></span>
                    <span class="subject">
                        ${isCut && 'At least '}
                        ${summary.join(', ') || `${plural(changes.length, 'new check')} passed`}
                    </span>
                    <span class="detail">
                        ${start !== formatTime(latest.Time) && html`
                            <span class="tag">Since ${start}</span>${' '}`}
                        ${nameList([...names].sort(), 8)}
                    </span>
                </summary>
                ${open && html`<${SingleChanges} changes=${changes}/>`}
            </details>
        </li>`;
}
