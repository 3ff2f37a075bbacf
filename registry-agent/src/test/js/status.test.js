import assert from 'node:assert/strict';
import {test} from 'node:test';
import {checkOutput, combinedStatus, mostUrgent, problemStatus} from '#ui/lib/status.js';

const check = (Status, CheckID = 'http') => ({CheckID, Status, Output: '', Notes: 'upgrade'});

test('the worst check determines the combined status', () => {
    assert.equal(combinedStatus([]), 'passing');
    assert.equal(combinedStatus([check('passing'), check('warning')]), 'warning');
    assert.equal(combinedStatus([check('warning'), check('critical')]), 'critical');
});

test('an unknown status of a check counts as a warning', () => {
    for (const status of ['unknown', 'CRITICAL', 'maintenance']) {
        assert.equal(combinedStatus([check('passing'), check(status)]), 'warning');
        assert.equal(combinedStatus([check(status), check('critical')]), 'critical');
    }
});

test('maintenance takes precedence over failed checks', () => {
    for (const id of ['_node_maintenance', '_service_maintenance:web']) {
        assert.equal(combinedStatus([check('critical'), check('critical', id)]), 'maintenance');
        assert.equal(combinedStatus([check('passing', id)]), 'passing');
    }
    for (const id of ['my_node_maintenance', '_node_maintenance_job', '_service_maintenance']) {
        assert.equal(combinedStatus([check('critical', id)]), 'critical');
    }
});

test('a failure is more urgent than maintenance, and an unknown status than passing', () => {
    assert.equal(mostUrgent(['maintenance', 'warning']), 'warning');
    assert.equal(mostUrgent(['passing', 'unknown']), 'unknown');
    assert.equal(mostUrgent([]), 'passing');
});

test('only a maintenance check shows its notes as output', () => {
    assert.equal(checkOutput(check('critical', '_node_maintenance')), 'upgrade');
    assert.equal(checkOutput(check('critical')), '');
});

test('each state of the health summary has a status', () => {
    const states = ['down', 'flapping', 'degraded', 'maintenance', 'unknown', 'healthy'];
    assert.deepEqual(
        states.map(State => problemStatus({State})),
        ['critical', 'warning', 'warning', 'maintenance', 'unknown', 'passing'],
    );
    assert.equal(problemStatus(undefined), 'passing');
    assert.equal(problemStatus({State: 'newer'}), 'unknown');
});
