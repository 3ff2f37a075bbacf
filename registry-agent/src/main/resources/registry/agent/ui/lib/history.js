// Interprets the entries of /v1/health/history. All lists of changes are ordered newest first.
import {capitalize, MINUTE} from './format.js';
import {
    combinedStatus,
    countedAs,
    isMaintenanceCheck,
    isSilent,
    problemStatus,
    SERF_HEALTH,
} from './status.js';

/** The CheckID of an entry that records a leader election. */
const LEADER_ELECTION = '_leader_election';

/** The CheckID of an entry that records a change of a service's state in the health summary. */
const SERVICE_STATE = '_service_state';

/** The CheckID of the entries that record the start and the end of a period without a leader. */
const CLUSTER_LEADER = '_cluster_leader';

const NO_LEADER = {status: 'unknown', text: 'No leader, so health was not recorded'};

/** The minimum number of consecutive routine changes that are collapsed into one group. */
const MIN_COLLAPSED_CHANGES = 3;

/** The minimum number of services entering the same state that are collapsed into one group. */
const MIN_COLLAPSED_STATES = 10;

/** The maximum time that a collapsed group spans, and that a routine first result may take. */
const MAX_COLLAPSED_MILLIS = MINUTE;

export const isElection = change => change.CheckID === LEADER_ELECTION;

export const isLeaderlessChange = change => change.CheckID === CLUSTER_LEADER;

export const isStateChange = change => change.CheckID === SERVICE_STATE;

/** Returns whether a change registers or deregisters an instance. */
export const isRegistrationChange = change => !change.CheckID;

export const isNodeJoin = change =>
    change.CheckID === SERF_HEALTH && !change.From && change.To === 'passing';

export function searchableChange(change) {
    const {Node, Name, CheckID, ServiceID, ServiceName} = change;
    const {status, text} = describeChange(change);
    const check = ServiceID ? checkLabel(change) : showsCheckName(change) && Name;
    const isOutputShown = CheckID !== SERF_HEALTH;
    return {
        text: [Node, ServiceID, ServiceName, check, isOutputShown && change.Output],
        labels: text,
        is: status,
        node: Node,
    };
}

/** Returns whether the row of a change names a node check. */
export const showsCheckName = change => Boolean(change.Node)
    && change.CheckID !== SERF_HEALTH && !isElection(change) && !isLeaderlessChange(change);

/**
 * Returns the label of an instance's check, or '' for a registration or maintenance. The unnamed
 * checks of a service share a default name, so their label is their ID.
 */
export function checkLabel({CheckID, Name, ServiceName}) {
    if (!CheckID || isMaintenanceCheck(CheckID)) {
        return '';
    }
    return Name && Name !== `Service '${ServiceName}' check` ? Name : CheckID;
}

const withReason = (text, reason) => reason ? `${text}: ${reason}` : text;

/** Returns the status after a change, and a description of the change. */
export function describeChange(change) {
    const {CheckID, From, To, Output} = change;
    if (isElection(change)) {
        return {status: 'event', text: `Elected leader (${Output})`};
    }
    if (isLeaderlessChange(change)) {
        return To === 'passing' ? {status: To, text: 'The cluster has a leader again'} : NO_LEADER;
    }
    if (isStateChange(change)) {
        return To
            ? {status: problemStatus({State: To}), text: withReason(capitalize(To), Output)}
            : {status: 'removed', text: withReason('No longer monitored', Output)};
    }
    if (isRegistrationChange(change)) {
        return To
            ? {status: 'passing', text: 'Registered'}
            : {status: 'removed', text: withReason('Deregistered', Output)};
    }
    if (CheckID === SERF_HEALTH) {
        const texts = {
            'passing': From ? 'Node recovered' : 'Node joined',
            'critical': 'Node failed: its agent is unreachable',
            '': 'Node removed',
        };
        return {status: To ? countedAs(To) : 'removed', text: texts[To] ?? To};
    }
    if (isMaintenanceCheck(CheckID)) {
        return To && To !== 'passing'
            ? {status: 'maintenance', text: `Maintenance enabled: ${Output}`}
            : {status: 'passing', text: 'Maintenance disabled'};
    }
    return To
        ? {status: countedAs(To), text: Output || `Check is ${To}`, isOutput: Boolean(Output)}
        : {status: 'removed', text: 'Check removed'};
}

const instanceKey = change => `${change.Node}\n${change.ServiceID}`;
const checkKey = change => `${change.Node}\n${change.CheckID}`;

const newestFirst = (one, other) => Date.parse(other.Time) - Date.parse(one.Time);
const areClose = (one, other) => Math.abs(newestFirst(one, other)) <= MAX_COLLAPSED_MILLIS;

/**
 * Returns the routine changes: registrations, deregistrations, node joins, and the first result of
 * a new instance's check if that result is passing and follows the registration closely.
 */
function routineChanges(changes) {
    const routine = new Set();
    const registrations = new Map();
    for (const change of changes.toReversed()) {
        const {registration, seenChecks} = registrations.get(instanceKey(change)) ?? {};
        if (isRegistrationChange(change)) {
            registrations.set(instanceKey(change), {registration: change, seenChecks: new Set()});
            routine.add(change);
        } else if (isNodeJoin(change)) {
            routine.add(change);
        } else if (seenChecks && !seenChecks.has(change.CheckID)) {
            seenChecks.add(change.CheckID);
            if (change.To === 'passing' && areClose(change, registration)) {
                routine.add(change);
            }
        }
    }
    return routine;
}

/** Returns whether a group is a service's recovery, and `change` the start of the incident. */
const isRecoveryFrom = ({changes: [latest, ...others]}, change) => others.length === 0
    && latest.ServiceName === change.ServiceName && latest.To === 'healthy' && change.To !== ''
    && (!change.From || change.From === 'healthy');

/**
 * Groups consecutive routine changes, consecutive changes of the same check, and each recovery of a
 * service with its incident, if that had only one state. Changes of service states do not
 * interrupt other groups. The groups are sorted by time, newest first.
 *
 * @returns {{routine: boolean, changes: object[]}[]}
 */
export function groupChanges(changes) {
    const routineSet = routineChanges(changes);
    const groups = [];
    for (const change of changes) {
        const routine = routineSet.has(change);
        const isState = isStateChange(change);
        const last = groups.findLast(group => isStateChange(group.changes[0]) === isState);
        const isSameCheck =
            last && !isElection(change) && checkKey(last.changes[0]) === checkKey(change);
        const continuesGroup = routine
            ? last?.routine && areClose(last.changes[0], change)
            : last && !last.routine && (isState ? isRecoveryFrom(last, change) : isSameCheck);
        if (continuesGroup) {
            last.changes.push(change);
        } else {
            groups.push({routine, changes: [change]});
        }
    }
    // The history is in the order of recording, but an agent can report a change long after it.
    groups.filter(group => group.routine).forEach(group => group.changes.sort(newestFirst));
    return collapseStates(groups
        .flatMap(group => group.routine && group.changes.length < MIN_COLLAPSED_CHANGES
            ? group.changes.map(change => ({routine: false, changes: [change]}))
            : group)
        .sort((one, other) => newestFirst(one.changes[0], other.changes[0])));
}

/** Collapses many services that enter the same state together, which would bury the cause. */
function collapseStates(groups) {
    const runs = [];
    for (const group of groups) {
        const [change] = group.changes;
        const first = runs.at(-1)?.[0].changes[0];
        const continuesRun = first && isStateChange(first) && isStateChange(change)
            && first.To === change.To && areClose(first, change);
        if (continuesRun) {
            runs.at(-1).push(group);
        } else {
            runs.push([group]);
        }
    }
    return runs.flatMap(run => run.length < MIN_COLLAPSED_STATES
        ? run
        : {routine: true, changes: run.flatMap(group => group.changes).sort(newestFirst)});
}

/**
 * @typedef {object} Period
 * @property {string} status
 * @property {number} start in epoch milliseconds, or 0 if the start is not in the history
 * @property {number} end
 * @property {string} [text] a description of the status
 */

/**
 * Returns the periods of a service's recorded states.
 *
 * @param {object[]} changes the changes of the service's state, newest first
 * @param {Period[]} instancePeriods the periods of all instances. The history has no state change
 *     for the registration or deregistration of a healthy service, so a healthy state counts only
 *     while an instance existed.
 * @returns {Period[]}
 */
export function statePeriods(changes, instancePeriods, now) {
    const periods = [];
    let end = now;
    for (const change of changes) {
        const start = Math.min(end, Date.parse(change.Time));
        if (change.To) {
            periods.push({...describeChange(change), start, end});
        }
        end = start;
    }
    const State = changes.at(-1)?.From ?? 'healthy';
    if (State) {
        periods.push({status: problemStatus({State}), start: 0, end});
    }
    const lifetimes = union(instancePeriods);
    const whileExisting = period => lifetimes.map(lifetime => ({
        ...period,
        start: Math.max(period.start, lifetime.start),
        end: Math.min(period.end, lifetime.end),
    })).filter(part => part.start < part.end);
    return periods.flatMap(period =>
        period.status === 'passing' || period.start === 0 ? whileExisting(period) : period);
}

/** Returns the start and end of each recorded period without a leader, newest first. */
export function leaderlessPeriods(history) {
    const changes = history.filter(isLeaderlessChange);
    return changes.flatMap((change, position) => change.To === 'passing'
        ? {start: Date.parse(changes[position + 1]?.Time) || 0, end: Date.parse(change.Time)}
        : []);
}

/** Replaces the parts of the periods that overlap a gap with "unknown". A gap may have a `text`. */
export const markUnknown = (periods, gaps) => gaps.reduce(
    (marked, gap) => marked.flatMap(period => gap.start >= period.end || gap.end <= period.start
        ? period
        : split(period, gap)),
    periods,
);

const split = (period, gap) => [
    {...period, start: gap.end},
    {
        status: 'unknown',
        text: gap.text ?? NO_LEADER.text,
        start: Math.max(period.start, gap.start),
        end: Math.min(period.end, gap.end),
    },
    {...period, end: gap.start},
].filter(part => part.start < part.end);

/** Returns the checks, with the passing ones starting after the last period without a leader. */
export function limitPassingDurations(checks, history) {
    const end = history?.find(isLeaderlessChange)?.Time;
    return checks.map(check =>
        check.Status === 'passing' && Date.parse(check.Since) < Date.parse(end)
            ? {...check, Since: end}
            : check);
}

/** Merges overlapping and adjacent periods. */
function union(periods) {
    const merged = [];
    for (const {start, end} of periods.toSorted((one, other) => one.start - other.start)) {
        if (merged.at(-1)?.end >= start) {
            merged.at(-1).end = Math.max(merged.at(-1).end, end);
        } else {
            merged.push({start, end});
        }
    }
    return merged;
}

/**
 * Reconstructs the status of an instance, node or check over time. It starts from the current
 * checks and undoes one change after another.
 *
 * @param {object[]} changes the changes of the checks, and the registrations of the instance
 * @param {object[]|undefined} checks the current checks, or undefined if the subject is gone
 * @returns {Period[]} the periods in which the subject existed, newest first
 */
export function statusPeriods(changes, checks, now) {
    let exists = checks !== undefined;
    // The history omits silence, so a silent check keeps its last recorded status.
    const recorded = lastRecordedStatuses(changes);
    const statusOf = check =>
        isSilent(check) ? recorded.get(check.CheckID) ?? 'passing' : check.Status;
    let statuses = new Map(checks?.map(check => [check.CheckID, statusOf(check)]));
    let end = now;
    const periods = [];
    const addPeriod = (start, change) => {
        if (exists && start < end) {
            const status = combinedStatus(
                [...statuses].map(([CheckID, Status]) => ({CheckID, Status})),
            );
            if (periods.at(-1)?.status === status && periods.at(-1).start === end) {
                periods.at(-1).start = start;
            } else {
                periods.push({status, start, end});
            }
            periods.at(-1).text = withReason(status, change?.To === status && change.Output);
        }
        // The agents' clocks can differ, so a change can have a later time than its successor.
        end = Math.min(end, start);
    };
    changes.forEach((change, position) => {
        addPeriod(Date.parse(change.Time), change);
        if (isRegistrationChange(change)) {
            exists = !change.To;
            statuses = lastRecordedStatuses(exists ? changes.slice(position + 1) : []);
        } else if (change.From) {
            statuses.set(change.CheckID, change.From);
        } else {
            statuses.delete(change.CheckID);
            exists &&= !isNodeJoin(change);
        }
    });
    addPeriod(0);
    return periods;
}

/** Returns the status of each check after the given changes. */
function lastRecordedStatuses(olderChanges) {
    const statuses = new Map();
    let sameRegistration = true;
    for (const change of olderChanges) {
        sameRegistration &&= !isRegistrationChange(change);
        if ((sameRegistration || !change.ServiceID) && !statuses.has(change.CheckID)) {
            statuses.set(change.CheckID, change.To || 'passing');
        }
    }
    return statuses;
}
