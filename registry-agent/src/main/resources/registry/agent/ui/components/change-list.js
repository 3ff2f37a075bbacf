// The list of recent health changes.
import {changeRows, isRecovery, outageStarts, recoveriesWithoutStart} from '../lib/change-rows.js';
import {firstLine, formatTime, nameList, plural} from '../lib/format.js';
import {
    checkLabel,
    describeChange,
    isLeaderlessChange,
    isNodeJoin,
    isRegistrationChange,
    isStateChange,
    SERVICE_STATE,
    showsCheckName,
} from '../lib/history.js';
import {html} from '../lib/html.js';
import {describeOutages} from '../lib/outages.js';
import {usePlaceState} from '../lib/place.js';
import {instanceHref} from '../lib/router.js';
import {isOutdated, SERF_HEALTH, urgency} from '../lib/status.js';
import {displayedTime, query} from '../lib/store.js';
import {Empty, Pending, Section} from './page.js';
import {Status} from './status.js';
import {List} from './table.js';
import {Link, Name, NodeLink, ServiceLink, Time} from './text.js';

/** The number of joins, failures and returns of nodes to request if the history is cut. */
const NODE_CHANGES_LIMIT = 20;

/** The number of changes of service states to request if the history lacks an outage's start. */
const STATE_CHANGES_LIMIT = 2_000;

/** Returns the parameters of a history query. */
const parametersOf = path => new URLSearchParams(path.split('?')[1]);

const isCut = path => query(path).data?.length >= Number(parametersOf(path).get('limit'));

/** Restricts a history query to the changes that have one check ID. */
function checkPath(path, checkId, limit) {
    const parameters = parametersOf(path);
    parameters.delete('elections');
    parameters.set('check', checkId);
    parameters.set('limit', limit);
    return `/v1/health/history?${parameters}`;
}

const nodeChangesPath = path => checkPath(path, SERF_HEALTH, NODE_CHANGES_LIMIT);
const stateChangesPath = path => checkPath(path, SERVICE_STATE, STATE_CHANGES_LIMIT);

/**
 * Returns the paths that a page must watch for {@link RecentChanges}. The checks and services of
 * one node can fill the history's limit, so the failures of nodes and services then have their own
 * queries.
 */
export function historyPaths(path) {
    if (!isCut(path)) {
        return [path];
    }
    const lacksStarts = recoveriesWithoutStart(query(path).data).length > 0;
    return [path, nodeChangesPath(path), ...lacksStarts ? [stateChangesPath(path)] : []];
}

/**
 * @param {object} props
 * @param {string} props.path a query of /v1/health/history that has a limit
 * @param {string} props.search
 * @param {string} [props.title]
 * @param {function(object): boolean} [props.isDimmed] selects the changes to show dimmed
 */
export function RecentChanges({title = 'Recent changes', path, search, isDimmed}) {
    const result = query(path);
    const all = result.data ?? [];
    const olderNodeChanges = (query(nodeChangesPath(path)).data ?? [])
        .filter(change => change.ID < all.at(-1)?.ID && change.From);
    const states = query(stateChangesPath(path)).data;
    const history = [...all, ...olderNodeChanges, ...states ? outageStarts(all, states) : []];
    const rows = changeRows(history, search);
    // The cut may go through the oldest group of instances, and through that of service states.
    const oldest = [true, false].map(is => all.findLast(change => isStateChange(change) === is));
    const render = row => row.parts
        ? html`<${CollapsedRow} key=${row.changes.at(-1).ID} ...${row} history=${history}
            isCut=${isCut(path) && oldest.some(change => row.changes.includes(change))}/>`
        : html`<${Change} key=${row.changes.at(-1).ID} ...${row}
            dimmed=${isDimmed?.(row.changes[0])}/>`;
    const scope = `last ${plural(all.length, 'change')}, since ${formatTime(all.at(-1)?.Time)}`;
    let content = html`<${List} items=${rows}>${render}<//>`;
    if (result.data === undefined) {
        content = html`<${Pending} result=${result}/>`;
    } else if (all.length === 0) {
        content = html`<${Empty}>No changes to show.<//>`;
    } else if (rows.length === 0) {
        content = html`<${Empty}>Your search has no match in the ${scope}.<//>`;
    }
    return html`
        <${Section} title=${title}>
            ${content}
            ${isCut(path) && html`
                <p class="footnote">
                    Only the ${scope}, ${olderNodeChanges.length > 0 && 'and recent node failures '}
                    are ${search ? 'searched' : 'listed'}. The pages of services and nodes may have
                    older changes.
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

function rankOf(change) {
    const {status} = describeChange(change);
    return urgency(status === 'removed' ? 'passing' : status);
}

/**
 * A row for one change, or for the changes of one incident. It shows the latest change, and below
 * a recovery also the worst one. The row expands to all changes.
 */
function Change({changes, note, dimmed}) {
    const [open, setOpen] = usePlaceState(`incident ${changes.at(-1).ID}`, false);
    const [latest] = changes;
    const {status, text, isOutput} = describeChange(latest);
    const [worst] = changes.toSorted((one, other) => rankOf(one) - rankOf(other));
    return html`
        <li class="change ${dimmed ? 'dimmed' : ''}">
            <${Time} time=${latest.Time}/>
            <${Status} status=${status}/>
            <span class="subject"><${Subject} change=${latest}/></span>
            <span class="detail">
                ${changes.length === 1 && note && html`<span class="tag">${note}</span>${' '}`}
                ${changes.length > 1 && html`
                    <button type="button" class="tag" aria-expanded=${open}
                        onClick=${() => setOpen(!open)}>${note}</button>${' '}`}
                <span class=${isOutput ? 'output' : null}>${firstLine(text)}</span>
                ${worst !== latest && rankOf(latest) === urgency('passing') && html`
                    <small class="block">
                        Earlier, at <${Time} time=${worst.Time}/>${': '}
                        ${firstLine(describeChange(worst).text)}
                    </small>`}
            </span>
        </li>
        ${open && changes.length > 1 && html`
            <li class="routine">
                <${Incidents} incidents=${changes.map(change => ({changes: [change]}))}/>
            </li>`}`;
}

const Incidents = ({incidents}) => html`
    <ul class="list">
        ${incidents.map(each => html`<${Change} key=${each.changes.at(-1).ID} ...${each}/>`)}
    </ul>`;

/** Describes the checks that ran again after their node had returned. */
function describeRestart(parts) {
    const waiting = parts.filter(part => part.changes[0].To === 'critical').length;
    const checks = `${plural(parts.length, 'check')} on ${nameList([parts[0].changes[0].Node])}`;
    return `${checks} restarted${waiting > 0 ? `, ${waiting} still critical` : ''}`;
}

/** Describes registrations, or the same state change of many services. */
function describeRoutine(changes, serviceCount) {
    const registrations = changes.filter(isRegistrationChange);
    const added = registrations.filter(change => change.To).length;
    const [latest] = changes;
    const state = isRecovery(latest) ? 'recovered' : latest.To || 'no longer monitored';
    const summary = [
        [isStateChange(latest) ? serviceCount : 0, 'service', state],
        [added, 'instance', 'registered'],
        [registrations.length - added, 'instance', 'deregistered'],
        [changes.filter(isNodeJoin).length, 'node', 'joined'],
    ].filter(([count]) => count > 0).map(([count, noun, verb]) => `${plural(count, noun)} ${verb}`);
    return summary.join(', ') || `${plural(changes.length, 'new check')} passed`;
}

/** Returns the phrases that say when the changes of a collapsed row happened. */
function describeTimes(kind, changes, history) {
    if (kind === 'state') {
        return describeOutages(changes, history, displayedTime());
    }
    if (kind === 'restart') {
        const interruption = changes.findLast(isOutdated);
        return interruption ? [`Interrupted at ${formatTime(interruption.Time)}`] : [];
    }
    const start = formatTime(changes.at(-1).Time);
    return start === formatTime(changes[0].Time) ? [] : [`First at ${start}`];
}

/** A row for many similar incidents, which expands to all of them. */
function CollapsedRow({kind, changes, parts, history, isCut}) {
    const [open, setOpen] = usePlaceState(`group ${changes.at(-1).ID}`, false);
    const names = new Set(changes.map(change => change.ServiceName).filter(Boolean));
    const [latest] = changes;
    const summary =
        kind === 'restart' ? describeRestart(parts) : describeRoutine(changes, names.size);
    return html`
        <li class="routine">
            <details open=${open} onToggle=${event => setOpen(event.target.open)}>
                <summary class="change">
                    <${Time} time=${latest.Time}/>
                    <span class="disclosure"></span>
                    <span class="subject">${isCut && 'At least '}${summary}</span>
                    <span class="detail">
                        ${describeTimes(kind, changes, history).map(text => html`
                            <span class="tag">${text}</span>${' '}`)}
                        ${nameList([...names].sort(), 8)}
                    </span>
                </summary>
                ${open && html`<${Incidents} incidents=${parts}/>`}
            </details>
        </li>`;
}
