import assert from 'node:assert/strict';
import {test} from 'node:test';
import {movePosition} from '#ui/lib/caret.js';
import {hostileText, randomInt, times} from './random.js';

/** Returns `after` with a bar at the position of the bar in `before`. */
function moveBar(before, after) {
    const position = movePosition(before.replace('|', ''), after, before.indexOf('|'));
    return `${after.slice(0, position)}|${after.slice(position)}`;
}

test('the caret stays with its text when the text before or after it changes', () => {
    assert.equal(moveBar('port=|80\nhost=a', 'port=80\nhost=other'), 'port=|80\nhost=other');
    assert.equal(moveBar('host=a\nport=|80', 'host=other\nport=80'), 'host=other\nport=|80');
});

test('the caret follows the nearest equal line when both sides change', () => {
    assert.equal(moveBar('a\nx=1\nb\nx=|1\nc', 'A\nx=1\nb\nn\nx=1\nC'), 'A\nx=1\nb\nn\nx=|1\nC');
});

test('the caret keeps its line and column when its own line changes', () => {
    assert.equal(moveBar('a\nbb|b\nc', 'a\nxxxx\nc'), 'a\nxx|xx\nc');
    assert.equal(moveBar('a\nbb|b\nc', 'x'), 'x|');
});

test('the caret is always within the new text', () => {
    const lines = () => times(3, hostileText).join('\n');
    for (const [before, after] of times(2_000, () => times(2, lines))) {
        const position = movePosition(before, after, randomInt(before.length + 1));
        assert.ok(position >= 0 && position <= after.length);
    }
});
