import assert from 'node:assert/strict';
import {Buffer} from 'node:buffer';
import {test} from 'node:test';
import {
    decodeBase64,
    decodeText,
    decodeUtf8,
    describeLineEndings,
    encodeBase64,
    firstDifferentLine,
    whyNotEditable,
    withLineEndingsOf,
} from '#ui/lib/encoding.js';
import {hostileText, pick, randomInt, times} from './random.js';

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

test('an edit of any editable value changes no other byte', () => {
    const fragment = () => pick([[10], [13], [13, 10], [13, 10], [97], [97], [randomInt(256)]]);
    let editableCount = 0;
    for (const bytes of times(20_000, () => Buffer.from(times(randomInt(8), fragment).flat()))) {
        const text = decodeText(bytes);
        if (text !== null && !whyNotEditable(text)) {
            editableCount++;
            const fieldValue = text.replace(/\r\n?/g, '\n');
            const saved = encodeBase64(withLineEndingsOf(text, `${fieldValue}x`));
            assert.equal(saved, Buffer.from([...bytes, 120]).toString('base64'));
        }
    }
    assert.ok(editableCount > 5_000);
});

test('a text is editable if it has one kind of line ending', () => {
    for (const text of ['', 'a', 'a\nb\n', 'a\r\n\r\nb']) {
        assert.equal(whyNotEditable(text), '');
    }
    for (const text of ['a\r', 'a\rb', 'a\r\nb\n', 'a\r\r\n']) {
        assert.match(whyNotEditable(text), /line endings/);
    }
});

test('describeLineEndings names the line endings only if there are any', () => {
    const descriptions = ['a', 'a\n', 'a\r\nb'].map(describeLineEndings);
    assert.deepEqual(descriptions, ['', 'LF line endings', 'CRLF line endings']);
});

test('firstDifferentLine counts from 1, and is 0 for equal texts', () => {
    const lines = ['x\nb', 'a\nx', 'a', 'a\nb\nc', 'a\nb'];
    assert.deepEqual(lines.map(text => firstDifferentLine('a\nb', text)), [1, 2, 2, 3, 0]);
});
