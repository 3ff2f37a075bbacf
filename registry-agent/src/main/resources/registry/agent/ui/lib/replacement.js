// @ts-check
// Detects the edits that replace the whole text of a field. The new text usually comes from another
// editor, and may be based on an older version than the one that the field was showing.

/** The kinds of input that insert existing text. */
const TRANSFERS = ['insertFromPaste', 'insertFromDrop'];

/**
 * The text that was last pasted or dropped into each field, without whitespace.
 *
 * @type {WeakMap<EventTarget, string>}
 */
const transferred = new WeakMap();

/**
 * The text of each field after the user's last edit, without whitespace.
 *
 * @type {WeakMap<EventTarget, string>}
 */
const edited = new WeakMap();

/**
 * The text of a field and its unselected part, without whitespace, just before an edit.
 *
 * @type {{all: string, unselected: string} | undefined}
 */
let before;

/** @type {Event | undefined} */
let replacingEvent;

/** Returns whether the input event that is being handled has replaced a field's whole text. */
export const isReplacingText = () => Boolean(replacingEvent?.eventPhase);

/**
 * A selection often misses the last line break, so whitespace does not count as remaining text.
 *
 * @param {string} text
 */
const withoutWhitespace = text => text.replace(/\s+/g, '');

/** @param {Event} event */
const textFieldOf = ({target}) => target instanceof HTMLTextAreaElement
    || (target instanceof HTMLInputElement && target.type === 'text')
    ? target
    : undefined;

addEventListener('beforeinput', event => {
    const field = textFieldOf(event);
    if (!field) {
        return;
    }
    const {value, selectionStart, selectionEnd} = field;
    const unselected = value.slice(0, selectionStart ?? 0) + value.slice(selectionEnd ?? 0);
    before = {all: withoutWhitespace(value), unselected: withoutWhitespace(unselected)};
    if (before.all !== edited.get(field)) {
        // The page has loaded another text into the field.
        transferred.delete(field);
    }
    if (TRANSFERS.includes(event.inputType)) {
        const text = event.data ?? event.dataTransfer?.getData('text/plain') ?? '';
        transferred.set(field, withoutWhitespace(text));
    }
}, {capture: true});

addEventListener('input', event => {
    const field = textFieldOf(event);
    if (!field) {
        return;
    }
    const after = withoutWhitespace(field.value);
    // A browser extension that connects an external editor sets the text without "beforeinput".
    const isOldTextGone = !before || (before.all !== '' && (!before.unselected || !after));
    // A drop removes nothing, so the user deletes the old text afterward, possibly in parts.
    const isOnlyTransferLeft = after === transferred.get(field);
    replacingEvent = isOldTextGone || isOnlyTransferLeft ? event : undefined;
    edited.set(field, after);
    before = undefined;
}, {capture: true});
