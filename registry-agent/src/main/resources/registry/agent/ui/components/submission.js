// @ts-check
// How every form and dialog sends a change. While the request runs, the form shows that it is busy,
// and the user can neither cancel it nor leave the page. Every request has a timeout; see api.js.
import {useState} from '../vendor/preact.js';
import {html} from '../lib/html.js';
import {holdNavigation} from '../lib/router.js';
import {refresh} from '../lib/store.js';

/** @import {ComponentChildren} from 'preact' */

/**
 * @typedef {object} Submission
 * @property {(event: Event) => Promise<void>} submit
 * @property {boolean} busy
 * @property {string} error the message of the last failure, until the user edits the form
 * @property {() => void} clearError
 */

/**
 * @param {() => Promise<void>} send makes the change
 * @returns {Submission}
 */
export function useSubmission(send) {
    const [busy, setBusy] = useState(false);
    const [error, setError] = useState('');
    /** @param {Event} event */
    const submit = async event => {
        event.preventDefault();
        if (busy) {
            return;
        }
        setBusy(true);
        setError('');
        try {
            await holdNavigation(send);
        } catch (failure) {
            setError(failure instanceof Error ? failure.message : String(failure));
        }
        setBusy(false);
        // Even a failed request may have made its change.
        refresh();
    };
    return {submit, busy, error, clearError: () => setError('')};
}

/** @param {{submission: Submission, class: string, children: ComponentChildren}} props */
export const Form = ({submission, children, ...attributes}) => html`
    <form ...${attributes} onSubmit=${submission.submit} onInput=${submission.clearError}>
        ${children}
    </form>`;

/**
 * @param {object} props
 * @param {Submission} props.submission
 * @param {boolean} [props.disabled]
 * @param {boolean} [props.destructive]
 * @param {ComponentChildren} props.children
 */
export const SubmitButton = ({submission: {busy}, disabled, destructive, children}) => html`
    <button class="primary ${destructive ? 'destructive' : ''}" disabled=${busy || disabled}>
        ${children}
    </button>
    ${busy && html`<span class="busy muted" role="status">Waiting for the agent…</span>`}`;
