// @ts-check
// Keeps the user's place in a text field whose text is replaced, as after another client's write.

/**
 * Returns the position in `after` that corresponds to a position in `before`.
 *
 * @param {string} before
 * @param {string} after
 * @param {number} position
 */
export function movePosition(before, after, position) {
    const [head, tail] = [before.slice(0, position), before.slice(position)];
    if (after.startsWith(head)) {
        return position;
    }
    if (after.endsWith(tail)) {
        return after.length - tail.length;
    }
    // Both sides have changed. Keep the column in the nearest equal line, or else in the same line.
    const row = head.split('\n').length - 1;
    const column = position - head.lastIndexOf('\n') - 1;
    const line = before.split('\n')[row];
    const lines = after.split('\n');
    const [newRow = Math.min(row, lines.length - 1)] = [...lines.keys()]
        .filter(candidate => lines[candidate] === line)
        .sort((one, other) => Math.abs(one - row) - Math.abs(other - row));
    const lineStart = lines.slice(0, newRow).reduce((sum, each) => sum + each.length + 1, 0);
    return lineStart + Math.min(column, lines[newRow].length);
}

/**
 * Sets the text of a field, and keeps its selection and scroll position.
 *
 * @param {HTMLInputElement | HTMLTextAreaElement} field
 * @param {string} text
 */
export function replaceText(field, text) {
    const {value: before, selectionStart, selectionEnd, selectionDirection, scrollTop} = field;
    // A field has only LF line endings.
    const after = text.replace(/\r\n?/g, '\n');
    if (after === before) {
        return;
    }
    field.value = after;
    if (before) {
        const [start, end] = selectionStart === 0 && selectionEnd === before.length
            ? [0, after.length]
            : [selectionStart, selectionEnd].map(each => movePosition(before, after, each ?? 0));
        field.setSelectionRange(start, end, selectionDirection ?? undefined);
        field.scrollTop = scrollTop;
    }
}
