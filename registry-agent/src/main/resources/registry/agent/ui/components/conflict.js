// @ts-check
// The choice between a draft and another client's change.
import {useLayoutEffect, useRef} from '../vendor/preact.js';
import {firstDifferentLine} from '../lib/encoding.js';
import {sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';

/** @import {ComponentChildren} from 'preact' */

/**
 * @param {object} props
 * @param {string} props.change what the other client did, such as "deleted this key"
 * @param {() => void} props.onDiscard
 * @param {() => void} props.onKeep
 * @param {ComponentChildren} props.children the stored values
 */
export function Conflict({change, onDiscard, onKeep, children}) {
    const notice = useRef(/** @type {HTMLElement | null} */ (null));
    // The notice stays in view only while enough of its form does.
    useLayoutEffect(() => notice.current?.scrollIntoView({block: 'nearest'}), []);
    return html`
        <div class="notice warning stack pinned" role="alert" ref=${notice}>
            <p>
                Another client ${change} while you were editing. If you keep your changes, saving
                overwrites that change.
            </p>
            ${children}
            <div class="actions">
                <button type="button" onClick=${onDiscard}>Discard my changes</button>
                <button type="button" onClick=${onKeep}>Keep my changes</button>
            </div>
        </div>`;
}

/**
 * Another client's text, scrolled to its first change.
 *
 * @param {object} props
 * @param {string} props.before the text that the other client has replaced
 * @param {string} props.after
 * @param {string} [props.label] the name of the field
 */
export function ChangedText({before, after, label}) {
    const [oldText, newText] = [before, after].map(text => text.replaceAll('\r\n', '\n'));
    const number = firstDifferentLine(oldText, newText);
    const lines = newText.split('\n');
    const row = Math.max(0, number - 1);
    const [oldLine, line] = [oldText.split('\n'), lines].map(all => `${sanitize(all[row])}\n`);
    const mark = useRef(/** @type {HTMLElement | null} */ (null));
    useLayoutEffect(() => {
        // A line can be longer than the preview, as in minified JSON.
        const column = line.split('').findIndex((unit, position) => unit !== oldLine[position]);
        if (mark.current) {
            centerCharacter(mark.current, Math.max(0, column));
        }
    }, [before, after]);
    const head = sanitize(lines.slice(0, row).map(each => `${each}\n`).join(''));
    const tail = sanitize(lines.slice(row + 1).join('\n'));
    const changed = number > 0 ? html`<mark ref=${mark}>${line}</mark>` : line;
    return html`
        ${number > 0 && lines.length > 1 && html`
            <p>Their first change is in line ${number}${label && ` of ${label}`}.</p>`}
        ${number === 0 && before !== after && html`<p>They changed only the line endings.</p>`}
        <pre tabindex="0">${label && `${label}: `}${head}${changed}${tail}</pre>`;
}

/**
 * Scrolls an element's parent, but not the page, to a character of the element's text.
 *
 * @param {HTMLElement} element
 * @param {number} position
 */
function centerCharacter({firstChild: text, parentElement: parent}, position) {
    if (text && parent) {
        const range = new Range();
        range.setStart(text, position);
        range.setEnd(text, position + 1);
        const {top, height} = parent.getBoundingClientRect();
        parent.scrollTop += range.getBoundingClientRect().top - top - height / 2;
    }
}
