// Text with a button that copies it to the clipboard.
import {useEffect, useRef, useState} from '../vendor/preact.js';
import {isPastable, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';

const FEEDBACK_MILLIS = 2_000;

/** Copies the text of an element, and returns whether that succeeded. */
async function copyTextOf(element) {
    try {
        await navigator.clipboard.writeText(element.textContent);
        return true;
    } catch {
        // The Clipboard API is not available over plain HTTP, except on localhost.
        getSelection().selectAllChildren(element);
        return document.execCommand('copy');
    }
}

/** A command or secret with a copy button. `name` describes the text to screen readers. */
export function Copyable({text, name = 'command'}) {
    const code = useRef();
    const [feedback, setFeedback] = useState('');
    useEffect(() => {
        const timer = feedback && setTimeout(() => setFeedback(''), FEEDBACK_MILLIS);
        return () => clearTimeout(timer);
    }, [feedback]);
    const copy = async () => setFeedback(await copyTextOf(code.current) ? 'Copied' : 'Copy failed');
    return html`
        <span class="copyable">
            <code ref=${code}>${sanitize(text)}</code>
            <button type="button" onClick=${copy} aria-live="polite">
                ${feedback || html`Copy<span class="visually-hidden"> ${name}</span>`}
            </button>
        </span>`;
}

/** A labeled command, or a note if the command is empty or cannot be pasted. */
export const CommandField = ({label = 'Equivalent command', command}) =>
    command && isPastable(command)
        ? html`
            <div class="field">
                <span class="field-label">${label}</span>
                <${Copyable} text=${command}/>
            </div>`
        : html`<p class="muted">This input cannot be used on the command line.</p>`;
