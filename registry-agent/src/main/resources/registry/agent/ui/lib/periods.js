// @ts-check
// Derives the periods of a timeline from the health history and the current checks. A status holds
// from its recorded start until the next change. All lists of changes are ordered newest first.
import {
    checkLabel,
    describeChange,
    isLeaderlessChange,
    isRegistrationChange,
    NO_LEADER,
} from './history.js';
import {checkStatus, isSilent, SERF_HEALTH} from './status.js';

/** @import {Change} from './history.js' */

/**
 * @typedef {object} Check
 * @property {string} CheckID
 * @property {string} Name
 * @property {string} ServiceID
 * @property {string} ServiceName
 * @property {string} Status
 * @property {string} Output
 * @property {string} [Since]
 * @property {number} CreateIndex
 */

/** @typedef {{CreateIndex: number, Checks: Check[]}} Instance includes the checks of its node */
/** @typedef {{start: number, end: number}} Span in epoch milliseconds */
/**
 * @typedef {Span & {status: string, text?: string, silentCheck?: string}} Period
 *     `silentCheck` is the label of the check that has no result, if the status is unknown for that
 *     reason.
 */
/** @typedef {Period & {CheckID: string, ServiceID: string}} CheckPeriod */

/** The number of changes that the servers keep for a check or service. See HealthHistoryTable. */
const MAX_KEPT_CHANGES = 100;

/**
 * The status of overlapping periods is the first of these that any of them has. Silence precedes a
 * warning, because the API treats it as critical.
 */
const PRECEDENCE = ['maintenance', 'critical', 'silent', 'warning', 'unknown', 'passing'];

/** @param {Period} period */
const rankOf = ({status, silentCheck}) => PRECEDENCE.indexOf(silentCheck ? 'silent' : status);

const NOT_RECORDED = {status: 'unknown', text: 'Not recorded'};

/** @param {Change} change */
const timeOf = change => Date.parse(change.Time);

/** @param {Change} change */
const isDeregistration = change => isRegistrationChange(change) && !change.To;

/**
 * Returns the earliest time at which an instance or check is known to have existed, or Infinity.
 * The ID of a change starts with its Raft index in hexadecimal.
 *
 * @param {{CreateIndex: number} | undefined} subject
 * @param {Change[]} changes
 */
function firstSeen(subject, changes) {
    const first = subject && changes.findLast(({ID}) => parseInt(ID, 16) >= subject.CreateIndex);
    return first ? timeOf(first) : Infinity;
}

/**
 * Returns the period before a check's first recorded change. The history usually lacks the
 * creation of a check, and the check may be younger than its instance or node.
 *
 * @param {Change} change
 * @param {Check | undefined} check the current check with that ID
 * @param {Change[]} changes
 * @returns {Period}
 */
function periodBefore(change, check, changes) {
    const {CheckID, ServiceID, From} = change;
    const end = timeOf(change);
    const start = firstSeen(check, changes);
    const isCurrent = start <= end;
    const hasLostChanges =
        changes.filter(each => each.CheckID === CheckID).length >= MAX_KEPT_CHANGES;
    const wasFailingInFormerInstance = !isCurrent && From !== 'passing' && changes
        .slice(0, changes.indexOf(change))
        .some(each => isDeregistration(each) && each.ServiceID === ServiceID);
    if (hasLostChanges || wasFailingInFormerInstance) {
        const oldest = changes[changes.length - 1];
        return {...NOT_RECORDED, start: isCurrent ? start : timeOf(oldest), end};
    }
    return {status: checkStatus({CheckID, Status: From}), start, end};
}

/**
 * Returns the fields of a period that describe a check's current status.
 *
 * @param {Check} check
 */
function currentStatus(check) {
    if (!isSilent(check)) {
        return {status: checkStatus(check)};
    }
    const silentCheck = checkLabel(check);
    return {status: 'unknown', text: `No result yet from the check ${silentCheck}`, silentCheck};
}

/**
 * Returns the periods of each check.
 *
 * @param {Change[]} changes the changes on one node
 * @param {Check[] | undefined} checks the current checks, or undefined if they are not known
 * @param {number} now
 * @returns {CheckPeriod[]}
 */
function periodsOfChecks(changes, checks, now) {
    /** @type {CheckPeriod[]} */
    const periods = [];
    /** @type {Map<string, CheckPeriod>} the period of each check that has not ended yet */
    const open = new Map();
    /** @type {Map<string, number>} the latest start or end, by the ID of a check or an instance */
    const latest = new Map();
    const current = new Map(checks?.map(check => [check.CheckID, check]));

    // The clocks of agents and servers can differ, so a change can be older than its predecessor.
    /** @type {(owner: Change | Check | CheckPeriod, time: number) => number} */
    const notEarlier = ({CheckID, ServiceID}, time) =>
        Math.max(time, latest.get(CheckID) ?? 0, latest.get(`\n${ServiceID}`) ?? 0);
    /** @type {(owner: Change | Check, period: Period) => CheckPeriod} */
    const add = (owner, period) => {
        const {CheckID, ServiceID} = owner;
        const added = {...period, CheckID, ServiceID, start: notEarlier(owner, period.start)};
        periods.push(added);
        return added;
    };
    /** @type {(period: CheckPeriod, time: number) => void} */
    const close = (period, time) => {
        period.end = Math.max(period.start, time);
        latest.set(period.CheckID, period.end);
        open.delete(period.CheckID);
    };
    // The checks of a removed instance or node have no changes of their own.
    /** @type {(serviceId: string, time: number) => void} */
    const closeAll = (serviceId, time) => {
        [...open.values()].filter(period => period.ServiceID === serviceId)
            .forEach(period => close(period, time));
        latest.set(`\n${serviceId}`, time);
    };

    for (const change of changes.toReversed()) {
        const {CheckID, ServiceID, From, To, Output, Code} = change;
        const time = timeOf(change);
        if (isDeregistration(change)) {
            const own = [...open.values()].filter(period => period.ServiceID === ServiceID);
            const isExplained =
                own.some(({status}) => ['critical', 'maintenance'].includes(status));
            if (Code === 'removed_while_critical' && !isExplained) {
                const start = Math.max(0, ...own.map(period => period.start));
                add(change, {...NOT_RECORDED, start, end: time});
            }
            closeAll(ServiceID, time);
        } else if (!isRegistrationChange(change)) {
            const previous = open.get(CheckID);
            if (previous) {
                // If the check is new again, then its removal was not recorded.
                close(previous, From ? time : previous.start);
            } else if (From) {
                add(change, periodBefore(change, current.get(CheckID), changes));
            }
            if (To) {
                const status = checkStatus({CheckID, Status: To});
                const text = Output ? `${status}: ${Output}` : status;
                open.set(CheckID, add(change, {status, text, start: time, end: now}));
            } else {
                latest.set(CheckID, notEarlier(change, time));
            }
        }
        if (Code === 'removed_with_node' || (CheckID === SERF_HEALTH && !To)) {
            closeAll('', time);
        }
    }

    // The history omits silence. A check that turns from critical to silent keeps its Since, so its
    // recorded failure continues.
    for (const check of current.values()) {
        const recorded = open.get(check.CheckID);
        if (recorded?.status !== checkStatus(check)) {
            const start = check.Since ? Date.parse(check.Since) : firstSeen(check, changes);
            if (recorded) {
                close(recorded, start);
            }
            add(check, {...currentStatus(check), start, end: now});
        }
    }
    [...open.values()].filter(period => checks && !current.has(period.CheckID))
        .forEach(period => close(period, period.start));
    return within(periods, [{start: 0, end: now}]);
}

/**
 * Returns the parts of the periods that lie inside the spans.
 *
 * @template {Span} T
 * @param {T[]} periods
 * @param {Span[]} spans
 * @returns {T[]}
 */
const within = (periods, spans) => periods.flatMap(period => spans.map(span => ({
    ...period,
    start: Math.max(period.start, span.start),
    end: Math.min(period.end, span.end),
}))).filter(part => part.start < part.end);

/**
 * Returns the combined status wherever there is at least one period, newest first.
 *
 * @param {Period[]} periods
 */
function combine(periods) {
    const boundaries = periods
        .flatMap(period => [{time: period.start, period}, {time: period.end, period}])
        .sort((one, other) => one.time - other.time);
    /** @type {Set<Period>} */
    const active = new Set();
    /** @type {Period[]} */
    const combined = [];
    let start = 0;
    for (const {time: end, period} of boundaries) {
        if (start < end && active.size > 0) {
            const {status, text, silentCheck} =
                active.values().reduce((one, other) => rankOf(other) < rankOf(one) ? other : one);
            const last = combined.at(-1);
            if (last?.status === status && last.silentCheck === silentCheck && last.end === start) {
                last.end = end;
            } else {
                combined.push({status, text, silentCheck, start, end});
            }
        }
        start = end;
        if (!active.delete(period)) {
            active.add(period);
        }
    }
    return combined.reverse();
}

/**
 * Returns the spans in which an instance was registered.
 *
 * @param {Change[]} changes
 * @param {Instance | undefined} instance
 * @param {CheckPeriod[]} periods the periods of the checks of the instance and its node
 * @param {number} now
 */
function lifetimes(changes, instance, periods, now) {
    const registrations = changes.filter(isRegistrationChange).reverse();
    const ownStarts = periods.filter(({ServiceID, start}) => ServiceID && start > 0)
        .map(period => period.start);
    /** @type {Span[]} */
    const spans = [];
    // The first registration may be older than the history.
    let start = registrations[0]?.To
        ? Infinity
        : Math.min(firstSeen(instance, changes), ...ownStarts);
    for (const change of registrations) {
        if (change.To) {
            start = Math.min(start, timeOf(change));
        } else {
            spans.push({start, end: timeOf(change)});
            start = Infinity;
        }
    }
    return within(instance ? [...spans, {start, end: now}] : spans, [{start: 0, end: now}]);
}

/**
 * Returns the status of an instance over time, or that of one of its checks.
 *
 * @param {Change[]} changes the changes of the instance, and of its node's checks
 * @param {Instance | undefined} instance undefined if it is deregistered
 * @param {number} now
 * @param {string} [checkId]
 */
export function instancePeriods(changes, instance, now, checkId) {
    const periods = periodsOfChecks(changes, instance?.Checks, now);
    const spans = lifetimes(changes, instance, periods, now);
    const parts = checkId
        ? periods.filter(period => period.CheckID === checkId)
        : [...spans.map(span => ({...span, status: 'passing'})), ...periods];
    return within(combine(parts), spans.toReversed());
}

/**
 * Returns the combined status of a node's own checks over time.
 *
 * @param {Change[]} changes the changes on the node
 * @param {Check[]} checks
 * @param {number} now
 */
export const nodePeriods = (changes, checks, now) =>
    combine(periodsOfChecks(changes, checks, now).filter(period => !period.ServiceID));

/**
 * Returns the periods of a service's recorded states. The history has no state change for the
 * registration or deregistration of a healthy service, so that state counts only while an
 * instance existed. It is unknown while all instances are silent.
 *
 * @param {Change[]} changes the changes of the service's state
 * @param {Period[]} instances the periods of all instances
 * @param {number} now
 * @returns {Period[]}
 */
export function statePeriods(changes, instances, now) {
    /** @type {Period[]} */
    const periods = [];
    let end = now;
    for (const change of changes) {
        const start = Math.min(end, timeOf(change));
        if (change.To) {
            periods.push({...describeChange(change), start, end});
        }
        end = start;
    }
    if ((changes.at(-1)?.From ?? 'healthy') === 'healthy' && changes.length < MAX_KEPT_CHANGES) {
        periods.push({status: 'passing', start: 0, end});
    }
    const spans = combine(instances.filter(period => !period.silentCheck)
        .map(period => ({...period, status: 'passing'})));
    // A known silence lasts until now, so only its part after the last result counts.
    const silence = within(
        combine(instances.filter(period => period.silentCheck)),
        [{start: spans[0]?.end ?? 0, end: now}],
    );
    return periods.filter(period => period.start < period.end)
        .flatMap(period => period.status === 'passing'
            ? [...within(silence, [period]), ...within([period], spans)]
            : period);
}

/**
 * Returns each recorded period without a leader, newest first. It starts at 0 if its start is not
 * in the history.
 *
 * @param {Change[]} history
 * @returns {Span[]}
 */
export function leaderlessPeriods(history) {
    const changes = history.filter(isLeaderlessChange);
    return changes.flatMap((change, position) => change.To === 'passing'
        ? {start: Date.parse(changes[position + 1]?.Time) || 0, end: timeOf(change)}
        : []);
}

/**
 * Replaces the parts of the periods that overlap a gap with "unknown".
 *
 * @param {Period[]} periods
 * @param {(Span & {text?: string})[]} gaps
 */
export const markUnknown = (periods, gaps) => gaps.reduce(
    (marked, gap) => marked.flatMap(period => [
        ...within([period], [{start: gap.end, end: Infinity}]),
        ...within([{...period, status: 'unknown', text: gap.text ?? NO_LEADER.text}], [gap]),
        ...within([period], [{start: 0, end: gap.start}]),
    ]),
    periods,
);
