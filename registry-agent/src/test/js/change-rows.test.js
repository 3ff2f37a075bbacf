import assert from 'node:assert/strict';
import {test} from 'node:test';
import {changeRows} from '#ui/lib/change-rows.js';
import {change, deregistration, nodeChange, registration, stateChange} from './changes.js';
import {pick, randomInt, times} from './random.js';

/** Returns the times of the changes in each group. */
const groupedTimes = (...changes) =>
    changeRows(changes).map(group => group.changes.map(each => Date.parse(each.Time)));

test('changeRows collapses three routine changes, but not two', () => {
    const registrations = [registration(2, 'web'), registration(1, 'api')];
    assert.deepEqual(groupedTimes(...registrations), [[2], [1]]);
    assert.deepEqual(groupedTimes(change(3, 'http', '', 'passing'), ...registrations), [[3, 2, 1]]);
});

test('changeRows does not hide the failure of a new instance among routine changes', () => {
    const registrations = times(3, (_, i) => registration(3 - i, 'web'));
    assert.deepEqual(
        groupedTimes(change(4, 'http', '', 'critical'), ...registrations),
        [[4], [3, 2, 1]],
    );
});

test('changeRows lists a late first result and earlier registrations at their own times', () => {
    const registrations = start => times(3, (_, i) => registration(start + 2 - i, 'web'));
    const recovery = change(400_000, 'http', 'critical', 'passing');
    assert.deepEqual(
        groupedTimes(recovery, ...registrations(200_000), ...registrations(0)),
        [[400_000], [200_002, 200_001, 200_000], [2, 1, 0]],
    );
});

test('changeRows collapses the services that a node failure takes down', () => {
    const states = times(10, (_, i) => stateChange(20 - i, '', 'down', `web${i}`));
    const failure = change(1, 'serfHealth', 'passing', 'critical', '');
    assert.deepEqual(groupedTimes(...states, failure).map(group => group.length), [10, 1]);
    assert.equal(groupedTimes(...states.slice(1), failure).length, 10);
});

test('changeRows groups a flapping check, and a recovery with the state that it ended', () => {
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

test('changeRows joins the states of an incident only when it has ended', () => {
    const states = [stateChange(41, 'down', 'degraded'), stateChange(0, 'healthy', 'down')];
    assert.deepEqual(groupedTimes(...states), [[41], [0]]);
    const recovery = stateChange(46, 'degraded', 'healthy');
    assert.deepEqual(groupedTimes(recovery, ...states), [[46, 41, 0]]);
});

test('changeRows sorts rows by time although changes were recorded late', () => {
    const randomChange = () =>
        change(randomInt(50), pick(['', '', 'http', 'disk', '_service_state']), '', 'critical');
    const assertNewestFirst = changes => {
        const shown = changes.map(each => each.Time);
        assert.deepEqual(shown, shown.toSorted().toReversed());
    };
    for (const changes of times(200, () => times(12, randomChange))) {
        const groups = changeRows(changes);
        assertNewestFirst(groups.map(group => group.changes[0]));
        groups.filter(group => group.parts).forEach(group => assertNewestFirst(group.changes));
        assert.equal(groups.flatMap(group => group.changes).length, changes.length);
    }
});

test('changeRows does not collapse registrations across a failure', () => {
    const registrations = start => times(3, (_, i) => registration(start - i, `web${start - i}`));
    assert.deepEqual(
        groupedTimes(...registrations(7), change(4, 'db', '', 'critical'), ...registrations(3)),
        [[7, 6, 5], [4], [3, 2, 1]],
    );
});

test('a search selects whole incidents', () => {
    const failure = millis =>
        ({...change(millis, 'http', 'passing', 'critical'), Output: 'refused'});
    const changes = [
        change(446_000, 'http', 'critical', 'passing'),
        change(420_000, 'other', 'passing', 'warning', 'api'),
        failure(400_000),
        change(8_000, 'http', 'critical', 'passing'),
        failure(0),
    ];
    for (const search of ['is:passing web', 'is:critical web', 'is:down', 'refused', 'recovered']) {
        assert.deepEqual(
            changeRows(changes, search).map(row => row.note),
            ['Recovered after 46 s', 'Recovered after 8 s'],
        );
    }
    assert.deepEqual(changeRows(changes, '-refused').map(row => row.changes), [[changes[1]]]);
});

test('a new instance does not recover from the failure of its predecessor', () => {
    const rows = changeRows([
        change(900_000, 'http', 'critical', 'passing'),
        registration(600_000),
        deregistration(300_000),
        change(0, 'http', 'passing', 'critical'),
    ]);
    assert.deepEqual(rows.map(row => row.note), times(4, () => undefined));
});

test('the failure and return of a node are one row each, and its checks another', () => {
    const Output =
        'The node has failed, left or rebooted since the last result. Waiting for a new result.';
    const ofChecks = (millis, from, to) => times(69, (_, i) => change(millis, `c${i}`, from, to));
    const passes = ofChecks(21_000, 'critical', 'passing');
    const outdated = ofChecks(19_000, 'passing', 'critical').map(each => ({...each, Output}));
    const [failure, recovery] =
        [nodeChange(0, 'passing', 'critical'), nodeChange(20_000, 'critical', 'passing')];
    // The history may be cut before the outdated results.
    for (const kept of [outdated, outdated.slice(0, 9), []]) {
        const rows = changeRows([...passes, recovery, ...kept, failure]);
        assert.equal(rows[0].parts.length, 69);
        assert.deepEqual(rows.slice(1).map(row => row.changes), [[recovery], [failure]]);
        assert.equal(rows[2].note, 'Recovered after 20 s');
    }

    const later = change(22_000, 'c0', 'passing', 'critical');
    assert.deepEqual(changeRows([later, ...passes, recovery, ...outdated])[0].changes, [later]);
});
