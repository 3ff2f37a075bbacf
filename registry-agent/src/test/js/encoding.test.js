import assert from 'node:assert/strict';
import {Buffer} from 'node:buffer';
import {test} from 'node:test';
import {decodeBase64, decodeUtf8, encodeBase64, withLineEndingsOf} from '#ui/lib/encoding.js';
import {hostileText, times} from './random.js';

test('any text survives Base64, including a leading byte order mark', () => {
    for (const text of ['\ufeffa', ...times(1_000, hostileText)]) {
        assert.equal(encodeBase64(text), Buffer.from(text).toString('base64'));
        assert.equal(decodeUtf8(decodeBase64(encodeBase64(text))), text);
    }
});

test('a null value is empty', () => {
    assert.equal(decodeUtf8(decodeBase64(null)), '');
});

test('binary data is not decoded as text', () => {
    assert.equal(decodeUtf8(Uint8Array.of(0x61, 0xff)), null);
    assert.equal(decodeUtf8(Uint8Array.of(0xc3)), null);
});

test('an edit gets CRLF line endings only if the original has no others', () => {
    assert.equal(withLineEndingsOf('a\r\nb', 'x\ny\r\n'), 'x\r\ny\r\n');
    for (const original of ['a', 'a\nb', 'a\r\nb\n', '\na\r\n', 'a\r\n\n']) {
        assert.equal(withLineEndingsOf(original, 'x\ny'), 'x\ny');
    }
});
