import assert from 'node:assert/strict';
import {execFileSync} from 'node:child_process';
import {test} from 'node:test';
import {
    curlCommand,
    DAY,
    firstLine,
    formatAddress,
    formatDuration,
    formatTick,
    formatTime,
    HOUR,
    isKnownTime,
    isPastable,
    longText,
    MINUTE,
    nameList,
    plural,
    sanitize,
    shellArgument,
    shellQuote,
    withWholeSeconds,
} from '#ui/lib/format.js';
import {hostileText, times} from './random.js';

test('sanitize removes colors, normalizes line endings and shows control characters', () => {
    assert.equal(sanitize('\x1b[1;31mred\x1b[m\r\n\ta\rb\0\u202e'), 'red\n\ta\nb␀\ufffd');
    assert.equal(sanitize(undefined), '');
    assert.equal(sanitize(0), '0');
});

test('sanitize leaves no control character other than tab and newline', () => {
    const text = String.fromCharCode(...times(0x10000, (_, code) => code));
    assert.doesNotMatch(sanitize(text).replace(/[\t\n]/g, ''), /[\p{Cc}\p{Bidi_Control}]/u);
});

test('sanitize keeps a joiner only where it is part of the spelling', () => {
    for (const text of ['می\u200cروم', '👩\u200d💻', '🏳️\u200d🌈']) {
        assert.equal(sanitize(text), text);
    }
    assert.equal(sanitize('\u200dad\u200cmin'), '\ufffdad\ufffdmin');
});

test('sanitize changes no pastable command', () => {
    const text = times(0x10000, (_, code) => String.fromCharCode(code)).filter(isPastable).join('');
    assert.equal(sanitize(text), text);
    assert.ok(isPastable('a \'ü名😀\''));
});

test('firstLine skips blank lines and truncates', () => {
    assert.equal(firstLine('\n \nfirst\nsecond'), 'first');
    assert.equal(firstLine('x'.repeat(301)), 'x'.repeat(300));
    assert.equal(firstLine(null), '');
});

test('firstLine returns one line for any line ending', () => {
    assert.equal(firstLine('HTTP/1.1 503\r\nServer: web'), 'HTTP/1.1 503');
    assert.equal(firstLine('10%\r20%\r'), '10%');
    for (const text of times(1_000, hostileText)) {
        assert.doesNotMatch(firstLine(text), /[\r\n]/);
    }
});

test('firstLine skips a line that has only color codes', () => {
    assert.equal(firstLine('\x1b[0m\nfailed'), 'failed');
});

test('longText says how much it omits', () => {
    const limit = 'x'.repeat(100_000);
    assert.equal(longText(limit), limit);
    assert.equal(longText(`${limit}y`), `${limit}\n… 1 more character`);
});

test('plural uses the singular only for one', () => {
    assert.equal(plural(0, 'node'), '0 nodes');
    assert.equal(plural(1, 'entry', 'entries'), '1 entry');
    assert.equal(plural(1_200, 'entry', 'entries'), '1,200 entries');
});

test('nameList counts the names beyond its limit', () => {
    assert.equal(nameList(['api', 'web\0'], 2), 'api, web␀');
    assert.equal(nameList(['api', 'web', 'db'], 2), 'api, web and 1 more');
});

test('formatAddress brackets an IPv6 address only if it has a port', () => {
    assert.equal(formatAddress('10.0.0.1', 80), '10.0.0.1:80');
    assert.equal(formatAddress('::1', 80), '[::1]:80');
    assert.equal(formatAddress('::1', 0), '::1');
});

test('formatDuration rounds to a second and uses the largest unit that fits', () => {
    const cases = [
        [-5_000, '0 s'],
        [499, '0 s'],
        [59_499, '59 s'],
        [59_500, '1 min'],
        [HOUR - 1_000, '59 min'],
        [HOUR, '1 h'],
        [DAY - MINUTE, '23 h'],
        [400 * DAY, '400 d'],
    ];
    assert.deepEqual(cases.map(([millis]) => [millis, formatDuration(millis)]), cases);
});

test('a missing time and the zero time of Go are unknown', () => {
    for (const time of [undefined, null, '', '0001-01-01T00:00:00Z']) {
        assert.equal(isKnownTime(time), false);
        assert.equal(formatTime(time), 'an unknown time');
    }
    assert.equal(isKnownTime('2026-03-04T05:06:07Z'), true);
});

test('formatTime includes the date unless it is today', ({mock}) => {
    mock.timers.enable({apis: ['Date'], now: new Date(2026, 2, 4, 12)});
    assert.equal(formatTime(new Date(2026, 2, 4, 0, 6, 7)), '00:06:07');
    assert.equal(formatTime(new Date(2026, 2, 3, 23, 59, 59)), 'Mar 3 23:59:59');
});

test('formatTick shows dates on an axis that is longer than a day', () => {
    const time = new Date(2026, 2, 4, 5, 6, 7);
    assert.equal(formatTick(time, DAY), '05:06');
    assert.equal(formatTick(time, DAY + 1), 'Mar 4');
});

test('a shell reads each quoted word as the original text', () => {
    const words = times(1_000, hostileText);
    const input = `printf '%s\\0' ${words.map(shellQuote).join(' ')}`;
    assert.deepEqual(execFileSync('sh', {input, encoding: 'utf8'}).split('\0'), [...words, '']);
});

test('commands quote only where necessary, and guard an argument that looks like a flag', () => {
    assert.equal(shellArgument('web-1/a.b'), 'web-1/a.b');
    assert.equal(shellArgument('-recurse'), '-- -recurse');
    assert.equal(shellArgument('=ls'), '\'=ls\'');
    assert.equal(
        curlCommand('http://agent/v1/kv/a?raw', '-X PUT'),
        'curl -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" -X PUT \'http://agent/v1/kv/a?raw\'',
    );
});

test('withWholeSeconds removes only a fraction of a second', () => {
    assert.deepEqual(
        ['3m6.655s', '1.5s', '1h0m0.02s', '10s', '655ms', '0s'].map(withWholeSeconds),
        ['3m6s', '1s', '1h0m0s', '10s', '655ms', '0s'],
    );
});
