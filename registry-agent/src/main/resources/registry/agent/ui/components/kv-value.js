// @ts-check
// Displays a stored KV value that is not being edited.
import {formatNumber, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';

const MAX_HEX_DUMP_BYTES = 4_096;
const BYTES_PER_LINE = 16;

/** @type {(number: number, digits: number) => string} */
const hex = (number, digits) => number.toString(16).padStart(digits, '0');

/** @param {{bytes: Uint8Array}} props */
function HexDump({bytes}) {
    const lines = [];
    const end = Math.min(bytes.length, MAX_HEX_DUMP_BYTES);
    for (let offset = 0; offset < end; offset += BYTES_PER_LINE) {
        const row = Array.from(bytes.slice(offset, offset + BYTES_PER_LINE), byte => hex(byte, 2));
        lines.push(`${hex(offset, 4)}  ${row.join(' ')}`);
    }
    return html`
        <pre class="hex-dump" tabindex="0">${lines.join('\n')}</pre>
        ${end < bytes.length && html`
            <p class="footnote">Only the first ${formatNumber(end)} bytes are shown.</p>`}`;
}

/**
 * @param {object} props
 * @param {Uint8Array} props.bytes
 * @param {string | null} props.text the same value as text, or null if it is binary
 */
export const StoredValue = ({bytes, text}) => text === null
    ? html`<${HexDump} bytes=${bytes}/>`
    : html`<pre tabindex="0">${sanitize(text)}</pre>`;
