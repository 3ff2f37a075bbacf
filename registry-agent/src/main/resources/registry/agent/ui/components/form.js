// Form controls.
import {useState} from '../vendor/preact.js';
import {html} from '../lib/html.js';

/** A labeled control. The child is the input element. */
export const Field = ({label, hint, children}) => html`
    <label class="field">
        <span class="field-label">${label}</span>
        ${children}
        ${hint && html`<span class="field-hint">${hint}</span>`}
    </label>`;

/** A text input that passes its new value to `onChange`. Other properties become attributes. */
export const TextInput = ({value, onChange, ...attributes}) => html`
    <input type="text" autocomplete="off" autocapitalize="off" spellcheck=${false} ...${attributes}
        value=${value ?? ''} onInput=${event => onChange(event.target.value)}/>`;

const splitList = text => text.split(/[\s,]+/).filter(Boolean);

/** A text input for an array of names, which the user separates with commas. */
export function ListInput({value, onChange, ...attributes}) {
    const [typed, setTyped] = useState('');
    const items = value ?? [];
    // Show the text as typed, including a trailing comma, as long as it parses to `value`.
    const text = splitList(typed).join() === items.join() ? typed : items.join(', ');
    const update = next => {
        setTyped(next);
        onChange(splitList(next));
    };
    return html`<${TextInput} ...${attributes} value=${text} onChange=${update}/>`;
}

/** A monospaced text area that grows with its content. */
export function CodeInput({value, onChange, ...attributes}) {
    const rows = Math.min(30, Math.max(8, value.split('\n').length + 1));
    return html`
        <textarea spellcheck=${false} rows=${rows} ...${attributes}
            value=${value} onInput=${event => onChange(event.target.value)}/>`;
}

/**
 * Wraps an asynchronous submit handler. It ignores further submissions while the handler runs.
 *
 * @returns {{submit: function(Event), error: string}} the event handler for the form, and the
 *     message of the last submission's error
 */
export function useSubmit(handler) {
    const [state, setState] = useState({busy: false, error: ''});
    const submit = async event => {
        event.preventDefault();
        event.stopPropagation();
        if (state.busy) {
            return;
        }
        setState({busy: true, error: ''});
        try {
            await handler();
            setState({busy: false, error: ''});
        } catch (error) {
            setState({busy: false, error: error.message});
        }
    };
    return {submit, error: state.error};
}
