// @ts-check
// The choice between a draft and another client's change.
import {html} from '../lib/html.js';

/** @import {ComponentChildren} from 'preact' */

/**
 * @param {object} props
 * @param {string} props.change what the other client did, such as "deleted this key"
 * @param {() => void} props.onDiscard
 * @param {() => void} props.onKeep
 * @param {ComponentChildren} props.children the stored values
 */
export const Conflict = ({change, onDiscard, onKeep, children}) => html`
    <div class="notice warning stack" role="alert">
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
