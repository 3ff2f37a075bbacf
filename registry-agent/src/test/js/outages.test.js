// @ts-check
import assert from 'node:assert/strict';
import {test} from 'node:test';
import {outageStarts} from '#ui/lib/change-rows.js';
import {formatTime, MINUTE} from '#ui/lib/format.js';
import {describeOutages} from '#ui/lib/outages.js';
import {stateChange} from './changes.js';
import {times} from './random.js';

/** @type {(minute: number, from: string, to: string, service?: string) => *} */
const state = (minute, from, to, service = 'web') =>
    stateChange(minute * MINUTE, from, to, service);

/** @param {number} minute */
const at = minute => formatTime(minute * MINUTE);

/** @type {(changes: *[], history?: *[]) => string[]} */
const describe = (changes, history = changes) => describeOutages(changes, history, 20 * MINUTE);

test('a recovery counts only the time in the worst state of each service', () => {
    const changes = [
        state(10, 'down', 'healthy'),
        state(10, 'down', 'healthy', 'db'),
        state(10, 'degraded', 'healthy', 'api'),
        state(9, 'degraded', 'down'),
        state(8, 'down', 'down', 'db'),
        state(7, 'healthy', 'down', 'db'),
        state(2, 'healthy', 'degraded', 'api'),
        state(1, 'healthy', 'degraded'),
    ];
    assert.deepEqual(
        describe(changes),
        [`2 down from ${at(7)} for 1 min to 3 min`, `1 degraded from ${at(2)} for 8 min`],
    );
});

test('a failure lasts until the next state, or until now', () => {
    const [degraded, down] = [state(5, 'down', 'degraded'), state(1, 'healthy', 'down')];
    assert.deepEqual(describe([down], [degraded, down]), [`Down from ${at(1)} for 4 min`]);
    assert.deepEqual(
        describe([degraded], [degraded, down]),
        [`Degraded from ${at(5)} for 15 min so far`],
    );
});

test('an outage whose start is not in the history has no duration', () => {
    assert.deepEqual(
        describe([state(5, 'down', 'healthy')]),
        [`Down since an unknown time, until ${at(5)}`],
    );
});

test('outageStarts adds only the outage that a collapsed recovery has ended', () => {
    const recoveries = times(10, (_, i) => state(9, 'down', 'healthy', `web${i}`));
    const outage = [state(8, 'degraded', 'down', 'web0'), state(7, 'healthy', 'degraded', 'web0')];
    const states = [...recoveries, ...outage, state(2, 'down', 'healthy', 'web0')];
    assert.deepEqual(outageStarts(recoveries, states), outage);
    assert.deepEqual(outageStarts([...recoveries, ...outage], states), []);
});
