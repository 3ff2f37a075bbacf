// Form controls.
import {useLayoutEffect, useRef, useState} from '../vendor/preact.js';
import {replaceText} from '../lib/caret.js';
import {html} from '../lib/html.js';

/** A labeled control. The child is the input element. */
export const Field = ({label, hint, children}) => html`
    <label class="field">
        <span class="field-label">${label}</span>
        ${children}
        ${hint && html`<span class="field-hint">${hint}</span>`}
    </label>`;

/** Returns a ref that gives a field its text and its validation message. */
function useControl(text, problem) {
    const field = useRef();
    useLayoutEffect(() => {
        replaceText(field.current, text);
        field.current.setCustomValidity(problem || '');
    });
    return field;
}

/**
 * A text input that passes its new value to `onChange`. While it has a `problem`, the browser shows
 * that message instead of submitting the form. Other properties become attributes.
 */
export const TextInput = ({value, onChange, problem, ...attributes}) => html`
    <input type="text" autocomplete="off" autocapitalize="off" spellcheck=${false} ...${attributes}
        ref=${useControl(value ?? '', problem)} onInput=${event => onChange(event.target.value)}/>`;

const splitList = text => text.split(',').map(item => item.trim()).filter(Boolean);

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
            ref=${useControl(value)} onInput=${event => onChange(event.target.value)}/>`;
}
