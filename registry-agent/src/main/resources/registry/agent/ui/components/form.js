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

const NO_SPACE_IN_NAME = String.raw`(?!.*[^\s,]\s+[^\s,]).*`;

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
    return html`
        <${TextInput} ...${attributes} value=${text} onChange=${update} pattern=${NO_SPACE_IN_NAME}
            title="Separate names with commas. A name cannot contain a space."/>`;
}

/** A monospaced text area that grows with its content. */
export function CodeInput({value, onChange, ...attributes}) {
    const rows = Math.min(30, Math.max(8, value.split('\n').length + 1));
    return html`
        <textarea spellcheck=${false} rows=${rows} ...${attributes}
            value=${value} onInput=${event => onChange(event.target.value)}/>`;
}
