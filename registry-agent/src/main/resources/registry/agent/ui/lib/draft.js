// @ts-check
// The unsaved input of this tab. It lives outside the page's components, which are unmounted when
// the token changes or loses a permission. It may contain secrets, so it stays in memory.
//
// A tab has at most one draft, because the user must discard it to open another editor.

/** @type {{path: string, content: object} | undefined} */
let draft;

let listener = () => {};

/**
 * Sets the function that is called after each change of the draft.
 *
 * @param {() => void} callback
 */
export function onDraftChange(callback) {
    listener = callback;
}

/** Returns the route path of the editor that has the draft, or undefined if there is no draft. */
export const draftPath = () => draft?.path;

/**
 * Returns the draft of an editor. Show it only if the current token can read the edited object.
 *
 * @param {string} path the editor's route path
 */
export const draftAt = path => draft?.path === path ? draft.content : undefined;

/**
 * @param {string} path the editor's route path
 * @param {object} content
 */
export function setDraft(path, content) {
    draft = {path, content};
    queueMicrotask(listener);
}

export function discardDraft() {
    if (draft) {
        draft = undefined;
        queueMicrotask(listener);
    }
}
