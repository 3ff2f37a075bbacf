import './browser-globals.js';
import assert from 'node:assert/strict';
import {test} from 'node:test';
import {selectsUnhealthy, stateInOutage} from '#ui/lib/haproxy-reports.js';

const BACKEND = {servers: [{instance: 'n1/a'}], excluded: [], drained: 0, detailsOmitted: false};

/** Returns the state of a service whose only listed cause affects the given instance. */
const stateWith = (id, Healthy = 3) =>
    ({Instances: 4, Healthy, Causes: [{Node: 'n1', Instances: [id]}]});

test('a backend is affected only by the instances that it serves or excludes', () => {
    const backend = {...BACKEND, excluded: ['n1/b']};
    assert.deepEqual(
        ['a', 'b', 'c'].map(id => selectsUnhealthy(backend, stateWith(id))),
        [true, true, false],
    );
});

test('a backend can be affected by what the summary or its report omits', () => {
    assert.ok(!selectsUnhealthy(BACKEND, stateWith('c', 2)));
    assert.ok(selectsUnhealthy({...BACKEND, excluded: ['n1/b']}, stateWith('c', 2)));
    assert.ok(selectsUnhealthy({...BACKEND, servers: [], detailsOmitted: true}, stateWith('c')));
});

test('a backend is affected by an instance whose name its report escapes or truncates', () => {
    const reported = {
        ['x'.repeat(77)]: `n1/${'x'.repeat(77)}`,
        ['x'.repeat(78)]: `n1/${'x'.repeat(77)}… (81 characters)`,
        'café\\1': String.raw`n1/caf\u00e9\\1`,
    };
    for (const [id, name] of Object.entries(reported)) {
        assert.ok(selectsUnhealthy({...BACKEND, excluded: [name]}, stateWith(id)), name);
    }
});

const down = Healthy => ({Name: 'web', State: 'down', Instances: 3, Healthy});

test('a backend that still has its dead instances up is down', () => {
    const stuck = {up: 3, differences: [{server: 's1'}]};
    assert.equal(stateInOutage(stuck, down(0), true).State, 'down');
    assert.equal(stateInOutage(stuck, down(1), true).State, 'degraded');
});

test('passing instances are never the reason why a backend is degraded', () => {
    const backend = {up: 3, differences: []};
    assert.equal(stateInOutage(backend, down(3), false), undefined);
    assert.equal(stateInOutage(backend, down(3), true).Detail, '');
});
