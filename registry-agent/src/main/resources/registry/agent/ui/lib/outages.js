// @ts-check
// Describes when and for how long the services in a row of "Recent changes" were not healthy.
import {capitalize, formatDuration, formatNumber, formatTime} from './format.js';
import {isStateChange} from './history.js';

/** @import {Change} from './history.js' */

/**
 * The time in which a service had one state, in epoch milliseconds.
 *
 * @typedef {object} StateSpan
 * @property {string} state
 * @property {number} start -Infinity if the start is not in the history
 * @property {number} end Infinity if the service still has this state
 */

/** @typedef {StateSpan & {millis: number}} Outage `millis` is the total time in that state */

/** The states that count as an outage, worst first. */
const STATES = ['down', 'flapping', 'degraded', 'maintenance'];

/**
 * Returns the spans before and after each change of a service's state. They are identical if only
 * the reason has changed.
 *
 * @param {Change[]} history
 */
function spansAround(history) {
    /** @type {Map<Change, {before: StateSpan, after: StateSpan}>} */
    const spans = new Map();
    /** @type {Map<string, StateSpan>} */
    const latest = new Map();
    for (const change of history.filter(isStateChange).reverse()) {
        const {ServiceName, From, To, Time} = change;
        const before = latest.get(ServiceName) ?? {state: From, start: -Infinity, end: Infinity};
        let after = before;
        if (before.state !== To) {
            before.end = Date.parse(Time);
            after = {state: To, start: before.end, end: Infinity};
        }
        latest.set(ServiceName, after);
        spans.set(change, {before, after});
    }
    return spans;
}

/**
 * Returns the time that one service spent in its worst state, or nothing if it was healthy.
 *
 * @param {StateSpan[]} spans newest first
 * @param {number} now
 * @returns {Outage[]}
 */
function worstOutage(spans, now) {
    const state = STATES.find(each => spans.some(span => span.state === each));
    const worst = [...new Set(spans)].filter(span => span.state === state);
    const millis = worst.reduce((sum, {start, end}) => sum + Math.min(end, now) - start, 0);
    return state ? [{...worst[0], start: worst[worst.length - 1].start, millis}] : [];
}

/** @param {Outage[]} outages of one state, which agree in whether they have a start and an end */
function describePeriod(outages) {
    const start = Math.min(...outages.map(outage => outage.start));
    const end = Math.max(...outages.map(outage => outage.end));
    if (start === -Infinity) {
        return `since an unknown time${end < Infinity ? `, until ${formatTime(end)}` : ''}`;
    }
    const millis = outages.map(outage => outage.millis);
    const range = [Math.min(...millis), Math.max(...millis)].map(formatDuration);
    const duration = [...new Set(range)].join(' to ');
    return `from ${formatTime(start)} for ${duration}${end < Infinity ? '' : ' so far'}`;
}

/**
 * Returns phrases such as "50 down from 16:05:55 for 1 min", worst state first. A recovery is
 * described by the outage that it ended, and any other change by the state that it started.
 *
 * @param {Change[]} changes the state changes in the row, newest first
 * @param {Change[]} history all changes, newest first
 * @param {number} now
 */
export function describeOutages(changes, history, now) {
    const spans = spansAround(history);
    const side = changes.some(change => change.To === 'healthy') ? 'before' : 'after';
    const services = [...Map.groupBy(changes, change => change.ServiceName).values()];
    const outages = services
        .flatMap(own => worstOutage(own.flatMap(change => spans.get(change)?.[side] ?? []), now))
        .sort((one, other) => STATES.indexOf(one.state) - STATES.indexOf(other.state));
    const groups = Map.groupBy(outages, ({state, start, end}) =>
        [state, Number.isFinite(start), Number.isFinite(end)].join());
    return [...groups.values()].map(group => {
        const [{state}] = group;
        const text = `${state === 'maintenance' ? 'in ' : ''}${state} ${describePeriod(group)}`;
        return group.length === services.length
            ? capitalize(text)
            : `${formatNumber(group.length)} ${text}`;
    });
}
