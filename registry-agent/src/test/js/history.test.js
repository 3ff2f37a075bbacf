import assert from 'node:assert/strict';
import {test} from 'node:test';
import {checkLabel, describeChange, limitPassingDurations} from '#ui/lib/history.js';
import {change, timestamp} from './changes.js';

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
