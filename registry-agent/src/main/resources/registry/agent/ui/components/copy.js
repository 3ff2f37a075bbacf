// Text with a button that copies it to the clipboard.
import {useEffect, useRef, useState} from '../vendor/preact.js';
import {sanitize} from '../lib/format.js';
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
