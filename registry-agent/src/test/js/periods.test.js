import assert from 'node:assert/strict';
import {test} from 'node:test';
import {
    instancePeriods,
    leaderlessPeriods,
    markUnknown,
    nodePeriods,
    statePeriods,
} from '#ui/lib/periods.js';
import {combinedStatus} from '#ui/lib/status.js';
import {
    change,
    deregistration,
    nodeChange,
    registration,
    stateChange,
    timestamp,
} from './changes.js';
import {pick, randomInt, times} from './random.js';

const spans = periods => periods.map(({start, end, status}) => `${start}-${end} ${status}`);

const check = (CheckID, Status, created = 0, since = created, ServiceID = 'web') =>
    ({CheckID, ServiceID, Status, CreateIndex: created, Since: timestamp(since)});

const instanceWith = (...Checks) => ({CreateIndex: 0, Checks});

/** Returns the statuses of all periods that contain a time. */
const statusesAt = (periods, millis) =>
    periods.filter(({start, end}) => start <= millis && millis < end).map(({status}) => status);

/** Changes random checks once per millisecond, and records the true status after each change. */
function simulateChecks(now) {
    const statuses = new Map();
    const checks = () => [...statuses].map(([CheckID, Status]) => check(CheckID, Status));
    const changes = [registration(0)];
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
    return {changes, instance: instanceWith(...checks()), truth};
}

test('instancePeriods reconstructs the status at every moment', () => {
    for (const {changes, instance, truth} of times(200, () => simulateChecks(20))) {
        const periods = instancePeriods(changes, instance, 20);
        truth.forEach((status, millis) => assert.deepEqual(statusesAt(periods, millis), [status]));
        periods.slice(1).forEach(({status}, i) => assert.notEqual(status, periods[i].status));
    }
});

test('instancePeriods leaves no gap or overlap if the clocks of agents differ', () => {
    for (const {changes, instance} of times(200, () => simulateChecks(20))) {
        const skewed = changes
            .map(each => each.CheckID ? {...each, Time: timestamp(randomInt(30))} : each);
        const periods = instancePeriods(skewed, instance, 20);
        times(20, (_, millis) => assert.equal(statusesAt(periods, millis).length, 1));
    }
});

test('instancePeriods covers only the time in which an instance was registered', () => {
    const changes = [
        deregistration(30),
        change(20, 'http', 'passing', 'critical'),
        registration(10),
    ];
    assert.deepEqual(
        spans(instancePeriods(changes, undefined, 40)),
        ['20-30 critical', '10-20 passing'],
    );
});

const silentCheck = (since, serviceId) => ({
    ...check('ttl', 'critical', since, since, serviceId),
    Output: 'No result yet. The check is new, or a restart or outage has interrupted it.',
});

test('instancePeriods is unknown from the time at which a check has no result', () => {
    const silent = instanceWith(silentCheck(30));
    assert.deepEqual(
        spans(instancePeriods([registration(10)], silent, 40)),
        ['30-40 unknown', '10-30 passing'],
    );

    const changes = [change(20, 'ttl', '', 'warning'), registration(10)];
    assert.deepEqual(
        spans(instancePeriods(changes, silent, 40)),
        ['30-40 unknown', '20-30 warning', '10-20 passing'],
    );
});

test('silence hides the warning of another check, but no recorded failure', () => {
    const latestWith = (id, status, ...checks) => spans(instancePeriods(
        [change(20, id, '', status), registration(10)],
        instanceWith(...checks),
        40,
    ))[0];
    const withOther = status =>
        latestWith('http', status, silentCheck(30), check('http', status, 20));
    assert.equal(withOther('warning'), '30-40 unknown');
    assert.equal(withOther('critical'), '20-40 critical');
    assert.equal(latestWith('ttl', 'critical', silentCheck(20)), '20-40 critical');
});

test('a silent node check makes its node unknown', () => {
    const checks = [silentCheck(30, ''), check('serfHealth', 'passing', 10, 10, '')];
    assert.deepEqual(spans(nodePeriods([], checks, 40)), ['30-40 unknown', '10-30 passing']);
});

test('a healthy service is unknown only while all of its instances are silent', () => {
    const periodsOf = (...checks) =>
        instancePeriods([registration(10)], instanceWith(...checks), 40);
    const first = periodsOf(silentCheck(20));
    assert.deepEqual(spans(statePeriods([], [...first, ...periodsOf()], 40)), ['10-40 passing']);
    assert.deepEqual(
        spans(statePeriods([], [...first, ...periodsOf(silentCheck(30))], 40)),
        ['30-40 unknown', '10-30 passing'],
    );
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
    for (const {changes, instance, truth} of times(200, () => simulateChecks(20))) {
        const gaps = times(randomInt(4), () => randomInt(20))
            .map(start => ({start, end: start + randomInt(6)}));
        const periods = markUnknown(instancePeriods(changes, instance, 20), gaps);
        truth.forEach((status, millis) => assert.deepEqual(
            statusesAt(periods, millis),
            [statusesAt(gaps, millis).length > 0 ? 'unknown' : status],
        ));
    }
});

test('a check says nothing about the time before it was added', () => {
    for (const owner of ['web', '']) {
        const changes = [change(30, 'new', 'critical', 'passing', owner), registration(10)];
        const instance = instanceWith(check('new', 'passing', 25, 30, owner));
        assert.deepEqual(spans(instancePeriods(changes, instance, 40)), ['10-40 passing']);
        assert.deepEqual(spans(instancePeriods(changes, instance, 40, 'new')), ['30-40 passing']);
    }
});

test('a check that was registered with its instance has its first status from then', () => {
    const changes = [change(30, 'http', 'critical', 'passing'), registration(10)];
    assert.deepEqual(
        spans(instancePeriods(changes, instanceWith(check('http', 'passing', 10, 30)), 40)),
        ['30-40 passing', '10-30 critical'],
    );
});

test('a former instance is not passing while it failed without a record', () => {
    const recovered = [deregistration(30), change(20, 'http', 'critical', 'passing')];
    assert.deepEqual(
        spans(instancePeriods([...recovered, registration(10)], undefined, 40)),
        ['20-30 passing', '10-20 unknown'],
    );
    const removal = {...deregistration(30), Code: 'removed_while_critical'};
    assert.deepEqual(
        spans(instancePeriods([removal, registration(10)], undefined, 40)),
        ['10-30 unknown'],
    );
});

test('a failure ends with its instance, even if the instance returns', () => {
    const changes = [
        registration(30),
        deregistration(20),
        change(15, 'http', 'passing', 'critical'),
        registration(10),
    ];
    assert.deepEqual(
        spans(instancePeriods(changes, instanceWith(check('http', 'passing', 30)), 40)),
        ['30-40 passing', '15-20 critical', '10-15 passing'],
    );
});

test('an instance that is older than the history starts with its own check', () => {
    const instance =
        instanceWith(check('http', 'passing', 20), check('serfHealth', 'passing', 5, 5, ''));
    assert.deepEqual(spans(instancePeriods([], instance, 40)), ['20-40 passing']);
});

test('the time before the oldest kept change of a flapping check is unknown', () => {
    const statuses = ['critical', 'passing'];
    const changes =
        times(100, (_, i) => change(119 - i, 'ttl', statuses[i % 2], statuses[1 - i % 2]));
    const instance = instanceWith(check('ttl', 'passing', 10, 119));
    const periods = instancePeriods([...changes, registration(10)], instance, 200);
    assert.equal(spans(periods).at(-1), '10-20 unknown');
});

test('a node has no status before its first check, or while it is removed', () => {
    const ping = check('ping', 'critical', 20, 20, '');
    assert.deepEqual(spans(nodePeriods([], [ping], 40)), ['20-40 critical']);
    const recorded = [change(20, 'ping', '', 'critical', '')];
    assert.deepEqual(spans(nodePeriods(recorded, [ping], 40)), ['20-40 critical']);

    const rejoined = [
        nodeChange(30, '', 'passing'),
        nodeChange(25, 'passing', ''),
        ...recorded,
        nodeChange(10, '', 'passing'),
    ];
    assert.deepEqual(
        spans(nodePeriods(rejoined, [check('serfHealth', 'passing', 30, 30, '')], 40)),
        ['30-40 passing', '20-25 critical', '10-20 passing'],
    );
});

test('statePeriods does not extend a failure whose start is not in the history', () => {
    assert.deepEqual(
        spans(statePeriods([stateChange(40, 'down', 'healthy')], [{start: 5, end: 60}], 60)),
        ['40-60 passing'],
    );
});
