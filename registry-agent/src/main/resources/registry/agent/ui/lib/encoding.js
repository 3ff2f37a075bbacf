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

/** Converts line endings back to CRLF if `original` uses only CRLF. A textarea returns LF. */
export function withLineEndingsOf(original, text) {
    const usesOnlyCrlf = original.includes('\r\n') && !/(^|[^\r])\n/.test(original);
    return usesOnlyCrlf ? text.replace(/\r?\n/g, '\r\n') : text;
}
