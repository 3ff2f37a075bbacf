import assert from 'node:assert/strict';
import {test} from 'node:test';
import {
    checkLabel,
    describeChange,
    groupChanges,
    leaderlessPeriods,
    limitPassingDurations,
    markUnknown,
    statePeriods,
    statusPeriods,
} from '#ui/lib/history.js';
import {combinedStatus} from '#ui/lib/status.js';
import {pick, randomInt, times} from './random.js';

const timestamp = millis => new Date(millis).toISOString();

const change = (millis, CheckID, From, To, ServiceID = 'web') =>
    ({Time: timestamp(millis), Node: 'n1', ServiceID, ServiceName: ServiceID, CheckID, From, To});

const registration = (millis, id) => change(millis, '', '', 'registered', id);
const deregistration = millis => change(millis, '', 'registered', '');
const stateChange = (millis, from, to) => change(millis, '_service_state', from, to);

const spans = periods => periods.map(({start, end, status}) => `${start}-${end} ${status}`);

/** Returns the statuses of all periods that contain a time. */
const statusesAt = (periods, millis) =>
    periods.filter(({start, end}) => start <= millis && millis < end).map(({status}) => status);

/** Changes random checks once per millisecond, and records the true status after each change. */
function simulateChecks(now) {
    const statuses = new Map();
    const checks = () => [...statuses].map(([CheckID, Status]) => ({CheckID, Status}));
    const changes = [];
    const truth = ['passing'];
    for (let millis = 1; millis < now; millis++) {
        const id = pick(['http', 'disk', '_node_maintenance']);
        const from = statuses.get(id) ?? '';
        const to = pick(['', 'passing', 'warning', 'critical'].filter(status => status !== from));
        if (to) {
            statuses.set(id, to);
        } else {
            statuses.delete(id);
        }
        changes.unshift(change(millis, id, from, to));
        truth.push(combinedStatus(checks()));
    }
    return {changes, checks: checks(), truth};
}

test('statusPeriods reconstructs the status at every moment', () => {
    for (const {changes, checks, truth} of times(200, () => simulateChecks(20))) {
        const periods = statusPeriods(changes, checks, 20);
        truth.forEach((status, millis) => assert.deepEqual(statusesAt(periods, millis), [status]));
        periods.slice(1).forEach(({status}, i) => assert.notEqual(status, periods[i].status));
    }
});

test('statusPeriods leaves no gap or overlap if the clocks of agents differ', () => {
    for (const {changes, checks} of times(200, () => simulateChecks(20))) {
        const skewed = changes.map(each => ({...each, Time: timestamp(randomInt(30))}));
        const periods = statusPeriods(skewed, checks, 20);
        times(20, (_, millis) => assert.equal(statusesAt(periods, millis).length, 1));
    }
});

test('statusPeriods covers only the time in which an instance was registered', () => {
    const changes = [
        deregistration(30),
        change(20, 'http', 'passing', 'critical'),
        registration(10),
    ];
    assert.deepEqual(
        spans(statusPeriods(changes, undefined, 40)),
        ['20-30 critical', '10-20 passing'],
    );
});

test('statusPeriods shows no failure for a check without a result', () => {
    const Output = 'No result yet. The check is new, or a restart or outage has interrupted it.';
    const silent = [{CheckID: 'ttl', Status: 'critical', Output}];
    assert.deepEqual(spans(statusPeriods([registration(10)], silent, 40)), ['10-40 passing']);

    const changes = [change(20, 'ttl', '', 'warning'), registration(10)];
    assert.deepEqual(spans(statusPeriods(changes, silent, 40)), ['20-40 warning', '10-20 passing']);
});

test('statePeriods shows a failure without instances, but not a healthy state', () => {
    const changes = [stateChange(40, 'down', 'healthy'), stateChange(20, 'healthy', 'down')];
    const instances = [{start: 45, end: 60}, {start: 5, end: 15}, {start: 10, end: 20}];
    assert.deepEqual(
        spans(statePeriods(changes, instances, 60)),
        ['45-60 passing', '20-40 critical', '5-20 passing'],
    );
});

test('a period without a leader starts at 0 if its start is not in the history', () => {
    const history = [
        change(40, '_cluster_leader', 'critical', 'passing'),
        change(35, 'http', 'passing', 'critical'),
        change(30, '_cluster_leader', 'passing', 'critical'),
        change(10, '_cluster_leader', 'critical', 'passing'),
    ];
    assert.deepEqual(leaderlessPeriods(history), [{start: 30, end: 40}, {start: 0, end: 10}]);
});

test('markUnknown changes the status exactly while there was no leader', () => {
    for (const {changes, checks, truth} of times(200, () => simulateChecks(20))) {
        const gaps = times(randomInt(4), () => randomInt(20))
            .map(start => ({start, end: start + randomInt(6)}));
        const periods = markUnknown(statusPeriods(changes, checks, 20), gaps);
        truth.forEach((status, millis) => assert.deepEqual(
            statusesAt(periods, millis),
            [statusesAt(gaps, millis).length > 0 ? 'unknown' : status],
        ));
    }
});

test('a check does not count as passing during a period without a leader', () => {
    const checks = [['passing', 10], ['passing', 30], ['critical', 10]]
        .map(([Status, millis]) => ({Status, Since: timestamp(millis)}));
    const history = [change(20, '_cluster_leader', 'critical', 'passing')];
    assert.deepEqual(
        limitPassingDurations(checks, history).map(check => Date.parse(check.Since)),
        [20, 30, 10],
    );
    assert.deepEqual(limitPassingDurations(checks, undefined), checks);
});

test('describeChange distinguishes each kind of change', () => {
    const cases = [
        ['', '', 'registered', 'passing: Registered'],
        ['', 'registered', '', 'removed: Deregistered'],
        ['serfHealth', '', 'passing', 'passing: Node joined'],
        ['serfHealth', 'critical', 'passing', 'passing: Node recovered'],
        ['serfHealth', 'critical', '', 'removed: Node removed'],
        ['_node_maintenance', 'critical', '', 'passing: Maintenance disabled'],
        ['_service_state', 'healthy', 'degraded', 'warning: Degraded'],
        ['_service_state', 'down', '', 'removed: No longer monitored'],
        ['http', 'passing', 'critical', 'critical: Check is critical'],
        ['http', 'critical', '', 'removed: Check removed'],
    ];
    for (const [id, from, to, expected] of cases) {
        const {status, text} = describeChange(change(1, id, from, to));
        assert.equal(`${status}: ${text}`, expected);
    }
});

/** Returns the times of the changes in each group. */
const groupedTimes = (...changes) =>
    groupChanges(changes).map(group => group.changes.map(each => Date.parse(each.Time)));

test('groupChanges collapses three routine changes, but not two', () => {
    const registrations = [registration(2, 'web'), registration(1, 'api')];
    assert.deepEqual(groupedTimes(...registrations), [[2], [1]]);
    assert.deepEqual(groupedTimes(change(3, 'http', '', 'passing'), ...registrations), [[3, 2, 1]]);
});

test('groupChanges does not hide the failure of a new instance among routine changes', () => {
    const registrations = times(3, (_, i) => registration(3 - i, 'web'));
    assert.deepEqual(
        groupedTimes(change(4, 'http', '', 'critical'), ...registrations),
        [[4], [3, 2, 1]],
    );
});

test('groupChanges lists a late first result and earlier registrations at their own times', () => {
    const registrations = start => times(3, (_, i) => registration(start + 2 - i, 'web'));
    const recovery = change(400_000, 'http', 'critical', 'passing');
    assert.deepEqual(
        groupedTimes(recovery, ...registrations(200_000), ...registrations(0)),
        [[400_000], [200_002, 200_001, 200_000], [2, 1, 0]],
    );
});

test('groupChanges collapses the services that a node failure takes down', () => {
    const states = times(10, (_, i) => change(20 - i, '_service_state', '', 'down', `web${i}`));
    const failure = change(1, 'serfHealth', 'passing', 'critical', '');
    assert.deepEqual(groupedTimes(...states, failure).map(group => group.length), [10, 1]);
    assert.equal(groupedTimes(...states.slice(1), failure).length, 10);
});

test('groupChanges groups a flapping check, and a recovery with the state that it ended', () => {
    const groups = groupedTimes(
        stateChange(5, 'down', 'healthy'),
        change(4, 'http', 'critical', 'passing'),
        stateChange(3, 'healthy', 'down'),
        change(2, 'http', 'passing', 'critical'),
        stateChange(1, 'degraded', 'healthy'),
        stateChange(0, '', 'degraded'),
    );
    assert.deepEqual(groups, [[5, 3], [4, 2], [1, 0]]);
});

test('groupChanges does not pair a recovery with the last state of a longer incident', () => {
    const groups = groupedTimes(
        stateChange(46, 'degraded', 'healthy'),
        stateChange(41, 'down', 'degraded'),
        stateChange(0, 'healthy', 'down'),
    );
    assert.deepEqual(groups, [[46], [41], [0]]);
});

test('groupChanges sorts rows by time although changes were recorded late', () => {
    const randomChange = () =>
        change(randomInt(50), pick(['', '', 'http', 'disk', '_service_state']), '', 'critical');
    const assertNewestFirst = changes => {
        const shown = changes.map(each => each.Time);
        assert.deepEqual(shown, shown.toSorted().toReversed());
    };
    for (const changes of times(200, () => times(12, randomChange))) {
        const groups = groupChanges(changes);
        assertNewestFirst(groups.map(group => group.changes[0]));
        groups.filter(group => group.routine).forEach(group => assertNewestFirst(group.changes));
        assert.equal(groups.flatMap(group => group.changes).length, changes.length);
    }
});

test('checkLabel distinguishes checks that have the default name', () => {
    const label = (CheckID, Name) => checkLabel({CheckID, Name, ServiceName: 'web'});
    assert.equal(label('service:web:1', 'Disk space'), 'Disk space');
    assert.equal(label('service:web:2', 'Service \'web\' check'), 'service:web:2');
    assert.equal(label('_service_maintenance:web', 'Service Maintenance Mode'), '');
    assert.equal(label('', ''), '');
});

test('a change to an unknown status counts as a warning', () => {
    for (const id of ['http', 'serfHealth']) {
        assert.equal(describeChange(change(1, id, 'passing', 'CRITICAL')).status, 'warning');
    }
});
