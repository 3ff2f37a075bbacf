// A chart of health over time, with one lane for each service, instance, node or check.
import {useState} from '../vendor/preact.js';
import {
    DAY,
    firstLine,
    formatDuration,
    formatTick,
    formatTime,
    HOUR,
    MINUTE,
    nameList,
} from '../lib/format.js';
import {isElection, isLeaderlessChange, isStateChange} from '../lib/history.js';
import {html} from '../lib/html.js';
import {
    instancePeriods,
    leaderlessPeriods,
    markUnknown,
    nodePeriods,
    statePeriods,
} from '../lib/periods.js';
import {mostUrgent, urgency} from '../lib/status.js';
import {
    displayedTime,
    hasNoLeader,
    healthSummary,
    isPaused,
    lastLeaderContact,
    staleDataError,
} from '../lib/store.js';
import {Section} from './page.js';
import {Name} from './text.js';

/** The number of changes to request for a timeline. */
export const HISTORY_LIMIT = 500;

const RANGES = [15 * MINUTE, HOUR, 6 * HOUR, DAY, 7 * DAY, 30 * DAY];
const MAX_LANES = 12;

/** The initial range is the shortest that includes this many changes. */
const INITIALLY_VISIBLE_CHANGES = 30;

/** The minimum width of a bar in percent, which keeps a short failure visible. */
const MIN_BAR_PERCENT = 0.3;

/**
 * @typedef {object} Lane
 * @property {string} label
 * @property {function(number): Period[]} periodsUntil returns the periods up to the given time
 * @property {boolean} [isMain] whether the lane summarizes the others
 */

/** Returns the changes of checks and instances. */
export const catalogChanges = history => history
    .filter(change => !isElection(change) && !isLeaderlessChange(change) && !isStateChange(change));

/** @returns {Lane} a lane for the combined status of a node's own checks */
export const nodeLane = (history, checks) => ({
    label: 'Node checks',
    isMain: true,
    periodsUntil: now => nodePeriods(catalogChanges(history), checks, now),
});

/**
 * Returns a lane for the states that the servers recorded for a service. Unlike the checks, these
 * states include failing requests and the loss of all instances.
 *
 * @param {Lane[]} instances the lanes of the service's instances
 * @returns {Lane}
 */
export const serviceLane = (history, instances) => ({
    label: 'Service',
    isMain: true,
    periodsUntil: now => statePeriods(
        history.filter(isStateChange),
        instances.flatMap(lane => lane.periodsUntil(now)),
        now,
    ),
});

/**
 * Returns a lane for each current instance, and for each former instance in the history. A lane
 * includes the checks of the instance's node, so a node failure appears in it.
 *
 * @param {object[]} entries the current instances, as in /v1/health/service
 * @param {function(string, string): string} labelOf returns the label for an instance ID and node
 * @returns {Lane[]}
 */
export function instanceLanes(entries, history, labelOf) {
    const instances = new Map();
    const add = (node, id, instance) => instances.set(`${node}\n${id}`, {node, id, instance});
    history.filter(change => change.ServiceID)
        .forEach(change => add(change.Node, change.ServiceID));
    entries.forEach(({Node, Service, Checks}) => add(Node.Node, Service.ID, {...Service, Checks}));
    const changesByNode = Map.groupBy(catalogChanges(history), change => change.Node);
    return [...instances.values()].map(({node, id, instance}) => {
        const changes = (changesByNode.get(node) ?? [])
            .filter(change => !change.ServiceID || change.ServiceID === id);
        const periodsUntil = now => instancePeriods(changes, instance, now);
        return {label: labelOf(id, node), periodsUntil};
    });
}

function initialRange(history, now) {
    const oldest = history.slice(0, INITIALLY_VISIBLE_CHANGES).at(-1);
    const age = oldest ? now - Date.parse(oldest.Time) : 0;
    return RANGES.find(range => range > age) ?? RANGES.at(-1);
}

/** Returns the recorded periods without a leader, and the time since the updates have failed. */
function unknownPeriods(history, now) {
    const recorded = leaderlessPeriods(history);
    const text = 'Unknown, because this page was not updated';
    if (!hasNoLeader()) {
        const error = staleDataError();
        return error ? [{start: error.since, end: now, text}, ...recorded] : recorded;
    }
    const since = healthSummary().Problems.find(problem => problem.Kind === 'no_leader')?.Since;
    const times = [since, history[0]?.Time].map(time => Date.parse(time) || 0);
    const current = {start: Math.max(lastLeaderContact(), ...times), end: now};
    return [healthSummary().disconnected ? {...current, text} : current, ...recorded];
}

/** Returns the lanes that have a period after `start`: the main lane, and then failures first. */
function visibleLanes(lanes, unknown, start, now) {
    return lanes.map(({label, periodsUntil, isMain}) => {
        const periods = markUnknown(periodsUntil(now), unknown)
            .filter(period => period.end > start)
            .map(period => period.start < start ? {...period, start, isCut: true} : period);
        const rank = isMain ? -1 : urgency(mostUrgent(periods.map(period => period.status)));
        return {label, periods, isMain, rank};
    }).filter(lane => lane.periods.length > 0)
        .sort((one, other) => one.rank - other.rank || one.label.localeCompare(other.label));
}

/**
 * @param {object} props
 * @param {object[]} props.history all changes that the page has loaded, newest first
 * @param {Lane[]} props.lanes
 */
export function Timeline({history, lanes}) {
    const [selectedRange, setRange] = useState();
    const now = displayedTime();
    if (lanes.every(lane => lane.periodsUntil(now).length === 0)) {
        return null;
    }
    const range = selectedRange ?? initialRange(history, now);
    const axis = {start: now - range, range};
    // If the response was truncated, the status before its oldest change is not known.
    const knownSince = history.length < HISTORY_LIMIT ? 0 : Date.parse(history.at(-1).Time);
    const unknown = unknownPeriods(history, now).filter(period => period.end > axis.start);
    const visible = visibleLanes(lanes, unknown, Math.max(axis.start, knownSince), now);
    const elections =
        history.filter(change => isElection(change) && Date.parse(change.Time) > axis.start);
    const description =
        `Health in the last ${formatDuration(range)}. See Recent changes for details.`;
    const controls = html`<${RangePicker} range=${range} onChange=${setRange}/>`;
    return html`
        <${Section} title="Timeline" controls=${controls}>
            <div class="timeline card" role="img" aria-label=${description}>
                ${visible.slice(0, MAX_LANES).map(({label, periods, isMain}) => html`
                    <span class="lane-label ${isMain ? 'main' : ''}">
                        <${Name} text=${label}/>
                    </span>
                    <${Bars} periods=${periods} axis=${axis}/>`)}
                ${elections.length > 0 && html`
                    <span class="lane-label">Leader elections</span>
                    <${Elections} elections=${elections} axis=${axis}/>`}
                <${Ticks} axis=${axis}/>
            </div>
            <${UnknownFootnote} periods=${visible.flatMap(lane => lane.periods)}/>
            ${visible.length > MAX_LANES && html`
                <p class="footnote">Showing ${MAX_LANES} of ${visible.length}, failures first.</p>`}
            ${knownSince > axis.start && html`
                <p class="footnote">Changes before ${formatTime(knownSince)} are not shown.</p>`}
        <//>`;
}

function UnknownFootnote({periods}) {
    const unknown = periods.filter(period => period.status === 'unknown');
    const silent = [...new Set(unknown.map(period => period.silentCheck).filter(Boolean))];
    const checks = `${silent.length > 1 ? 'checks' : 'check'} ${nameList(silent)}`;
    return unknown.length > 0 && html`
        <p class="footnote">
            Gray bars: health is unknown.
            ${silent.length > 0 && ` There is no result yet from the ${checks}.`}
            ${unknown.some(period => !period.silentCheck) && ' Each tooltip says why.'}
        </p>`;
}

const RangePicker = ({range, onChange}) => html`
    <div class="segmented" role="group" aria-label="Time range">
        ${RANGES.map(option => html`
            <button type="button" aria-pressed=${option === range}
                onClick=${() => onChange(option)}>
                ${formatDuration(option)}
            </button>`)}
    </div>`;

const percentOf = (time, axis) => (time - axis.start) / axis.range * 100;

function Bars({periods, axis}) {
    const bar = ({status, text = status, start, end, isCut}) => {
        const width = Math.max(MIN_BAR_PERCENT, percentOf(end, axis) - percentOf(start, axis));
        const x = Math.min(percentOf(start, axis), 100 - width);
        const from = `${isCut ? 'Before ' : ''}${formatTime(start)}`;
        return html`
            <rect class=${status} x="${x}%" width="${width}%" height="100%">
                <title>${from} to ${formatTime(end)}: ${firstLine(text)}</title>
            </rect>`;
    };
    // Draw the most urgent periods last, so that they are on top.
    const ordered = periods.toSorted((one, other) => urgency(other.status) - urgency(one.status));
    return html`<svg class="bars">${ordered.map(bar)}</svg>`;
}

const Elections = ({elections, axis}) => html`
    <svg class="elections">
        ${elections.map(({Node, Time}) => html`
            <circle cx="${percentOf(Date.parse(Time), axis)}%" cy="50%" r="4">
                <title>${Node} was elected leader at ${formatTime(Time)}</title>
            </circle>`)}
    </svg>`;

const Ticks = ({axis: {start, range}}) => html`
    <div class="ticks">
        ${[0, 1, 2].map(third =>
            html`<span>${formatTick(start + range * third / 3, range)}</span>`)}
        <span>${isPaused() ? 'Paused' : 'Now'}</span>
    </div>`;
