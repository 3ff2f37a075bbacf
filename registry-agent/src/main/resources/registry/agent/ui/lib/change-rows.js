// @ts-check
// Arranges the health history in the rows of "Recent changes":
//
// 1. The changes of a check or service are joined into incidents.
// 2. The search selects whole incidents, so it cannot change their times or outcomes.
// 3. Many similar incidents are collapsed into one row, so that they do not bury their cause.
//
// All lists of changes are ordered newest first.
import {formatDuration, MINUTE} from './format.js';
import {
    describeChange,
    isElection,
    isNodeJoin,
    isRegistrationChange,
    isStateChange,
    searchableChange,
} from './history.js';
import {matches} from './search.js';
import {isOutdated, SERF_HEALTH} from './status.js';

/** @import {Change} from './history.js' */

/**
 * @typedef {object} Incident
 * @property {Change[]} changes
 * @property {'routine' | 'state' | 'restart'} [kind] the incidents with which it can be collapsed:
 *     registrations, states of services, or checks that run again after their node has returned
 * @property {string} [note] the outcome and duration
 */

/** @typedef {Incident & {parts?: Incident[]}} Row an incident, or several collapsed ones */

/** The minimum number of incidents in a collapsed row. */
const MIN_COLLAPSED = {routine: 3, state: 10, restart: 2};

/** The maximum time between changes that belong together. */
const MAX_GAP_MILLIS = MINUTE;

/** @type {(one: Change, other: Change) => number} */
const newestFirst = (one, other) => Date.parse(other.Time) - Date.parse(one.Time);

/** @type {(one: Change | undefined, other: Change) => boolean} */
const areClose = (one, other) =>
    one !== undefined && Math.abs(newestFirst(one, other)) <= MAX_GAP_MILLIS;

/** @param {Incident} incident */
const firstOf = ({changes}) => changes[changes.length - 1];

/** @param {Change} change */
export const isRecovery = change => describeChange(change).status === 'passing';

/** @param {Change} change */
const startsIncident = change => ['', 'passing', 'healthy'].includes(change.From);

/** @param {Change} change */
const instanceKey = change => `${change.Node}\n${change.ServiceID}`;

/**
 * Returns whether a change continues the incident of its check or service.
 *
 * @param {Incident} incident
 * @param {Change} change
 */
function continues({changes: [last], kind}, change) {
    if (kind === 'routine' || !change.From || isOutdated(change)) {
        return false;
    }
    if (isStateChange(change)) {
        return Boolean(last.To && change.To) && !isRecovery(last);
    }
    // A check that fails again soon after its recovery is flapping.
    return !isRecovery(last) || (kind !== 'restart' && areClose(last, change));
}

/**
 * Joins the changes into incidents. A node's failure and its return stay separate, and so do the
 * states of a service that has not recovered.
 *
 * @param {Change[]} changes
 */
function findIncidents(changes) {
    /** @type {Incident[]} */
    const incidents = [];
    /** @type {Map<string, Incident>} */
    const latestIncidents = new Map();
    /** @type {Map<string, Change>} the latest registration of an instance, or change of a node */
    const lifecycles = new Map();
    for (const change of changes.toReversed()) {
        const lifecycle = lifecycles.get(instanceKey(change));
        const isOfNode = change.CheckID === SERF_HEALTH;
        // A check that is registered again with its instance starts without incidents.
        const key = isStateChange(change)
            ? change.ServiceName
            : [change.Node, change.CheckID, change.ServiceID && lifecycle?.ID].join('\n');
        const previous = latestIncidents.get(key);
        if (previous && !isOfNode && !isElection(change) && continues(previous, change)) {
            previous.changes.unshift(change);
            continue;
        }
        const nodeChange = lifecycles.get(instanceKey({...change, ServiceID: ''}));
        const isFirstPass =
            !previous && change.To === 'passing' && !isOfNode && !isElection(change);
        /** @type {Incident} */
        const incident = {changes: [change]};
        if (isRegistrationChange(change) || isNodeJoin(change)
            || (isFirstPass && change.ServiceID && areClose(lifecycle, change))) {
            incident.kind = 'routine';
        } else if (isStateChange(change)) {
            incident.kind = 'state';
        } else if (isOutdated(change)
            || (isFirstPass && nodeChange?.From === 'critical' && areClose(nodeChange, change))) {
            incident.kind = 'restart';
        } else if (isOfNode && change.To === 'passing' && lifecycle?.To === 'critical') {
            const failure = latestIncidents.get(key) ?? incident;
            failure.note = `Recovered after ${formatDuration(newestFirst(lifecycle, change))}`;
        }
        incidents.push(incident);
        if (isRegistrationChange(change) || isOfNode) {
            lifecycles.set(instanceKey(change), change);
        }
        if (!isRegistrationChange(change)) {
            latestIncidents.set(key, incident);
        }
    }
    return incidents.reverse()
        .flatMap(incident => incident.kind === 'state' && !isRecovery(incident.changes[0])
            ? incident.changes.map(change => ({...incident, changes: [change]}))
            : incident)
        .map(incident => ({note: noteOf(incident), ...incident}));
}

/** @param {Incident} incident */
function noteOf(incident) {
    const {changes} = incident;
    const first = firstOf(incident);
    const duration = formatDuration(newestFirst(first, changes[0]));
    const hasStart = startsIncident(first) && !isRecovery(first);
    if (changes.length === 2 && hasStart && isRecovery(changes[0])) {
        const isMaintenance = describeChange(first).status === 'maintenance';
        return `${isMaintenance ? 'Ended' : 'Recovered'} after ${duration}`;
    }
    return changes.length > 1 ? `${changes.length} changes in ${duration}` : undefined;
}

/** @param {Incident} incident */
function searchable({changes, note}) {
    const all = changes.map(searchableChange);
    return {
        text: all.map(each => each.text),
        labels: [note, all.map(each => each.labels)],
        is: all.map(each => each.is),
        node: changes[0].Node,
    };
}

/**
 * @param {Incident[]} incidents newest first
 * @returns {Row[]}
 */
function collapse(incidents) {
    /** @type {Incident[][]} */
    const runs = [];
    /** @type {Map<string, Incident[]>} */
    const latestRuns = new Map();
    for (const incident of incidents) {
        const {kind, changes: [{Node, To}]} = incident;
        if (!kind) {
            // Keep the registrations that preceded a failure apart from those that followed it.
            latestRuns.delete('routine');
            runs.push([incident]);
            continue;
        }
        const key = {routine: kind, state: `state ${To}`, restart: `node ${Node}`}[kind];
        // The checks of a node restart together, but their intervals differ.
        /** @param {Incident} each */
        const anchor = each => kind === 'restart' ? firstOf(each) : each.changes[0];
        const run = latestRuns.get(key);
        if (run && areClose(anchor(run[0]), anchor(incident))) {
            run.push(incident);
        } else {
            runs.push([incident]);
            latestRuns.set(key, runs[runs.length - 1]);
        }
    }
    return runs.flatMap(parts => {
        const [{kind}] = parts;
        return kind && parts.length >= MIN_COLLAPSED[kind]
            ? [{kind, parts, changes: parts.flatMap(part => part.changes).sort(newestFirst)}]
            : parts;
    });
}

/**
 * Returns the rows that match a search, newest first.
 *
 * @param {Change[]} changes
 * @param {string} [search]
 * @returns {Row[]}
 */
export function changeRows(changes, search) {
    const positions = new Map(changes.map((change, position) => [change, position]));
    // The history is in the order of recording, but an agent can report a change long after it.
    /** @type {(one: Incident, other: Incident) => number} */
    const order = (one, other) => newestFirst(one.changes[0], other.changes[0])
        || Number(positions.get(one.changes[0])) - Number(positions.get(other.changes[0]));
    const incidents = findIncidents(changes)
        .filter(incident => !search || matches(search, searchable(incident)));
    return collapse(incidents.sort(order)).sort(order);
}

/**
 * Returns the oldest change of each collapsed recovery whose outage started before the changes.
 *
 * @param {Change[]} changes
 */
export const recoveriesWithoutStart = changes => changeRows(changes)
    .flatMap(row => row.kind === 'state' ? row.parts ?? [] : [])
    .filter(part => isRecovery(part.changes[0]) && !startsIncident(firstOf(part)))
    .map(firstOf);

/**
 * Returns the changes that {@link recoveriesWithoutStart} lack.
 *
 * @param {Change[]} changes
 * @param {Change[]} states changes of service states that reach further back
 */
export function outageStarts(changes, states) {
    const byService = Map.groupBy(states, change => change.ServiceName);
    return recoveriesWithoutStart(changes).flatMap(({ID, ServiceName}) => {
        const older = byService.get(ServiceName)?.filter(change => change.ID < ID) ?? [];
        return older.slice(0, older.findIndex(startsIncident) + 1);
    });
}
