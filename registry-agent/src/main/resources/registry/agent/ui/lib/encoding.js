// Conversions for KV values and edited text.

export const decodeBase64 = text =>
    Uint8Array.from(atob(text ?? ''), character => character.charCodeAt(0));

/** Returns the UTF-8 bytes of a string in Base64. */
export function encodeBase64(text) {
    const bytes = new TextEncoder().encode(text);
    return btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''));
}

/** Decodes UTF-8 bytes to a string. Returns null if the bytes are not valid UTF-8. */
export function decodeUtf8(bytes) {
    try {
        return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes);
    } catch {
        return null;
    }
}

/** Returns a KV value as text, or null if it is binary. */
export const decodeText = bytes => bytes.includes(0) ? null : decodeUtf8(bytes);

/** Restores CRLF line endings if `original` has them. A textarea returns only LF. */
export const withLineEndingsOf = (original, text) =>
    original.includes('\r\n') ? text.replaceAll('\n', '\r\n') : text;

/** Names the line endings of an editable text, or returns '' if it has only one line. */
export function describeLineEndings(text) {
    return text.includes('\n') ? `${text.includes('\r\n') ? 'CRLF' : 'LF'} line endings` : '';
}

/** Returns why editing a text in a textarea would also change other parts of it, or ''. */
export const whyNotEditable = text => withLineEndingsOf(text, text.replace(/\r\n?/g, '\n')) === text
    ? ''
    : 'Read-only: a text field cannot keep mixed line endings or a lone carriage return.';

/** Returns the number of the first line in which two texts differ. */
export function firstDifferentLine(one, other) {
    const [lines, otherLines] = [one, other].map(text => text.split('\n'));
    return 1 + [...lines, undefined].findIndex((line, position) => line !== otherLines[position]);
}
