// @ts-check
// The unsaved input of this tab. It lives outside the page's components, which are unmounted when
// the token changes or loses a permission. It may contain secrets, so it stays in memory.
//
// A tab has at most one draft, because the user must discard it to open another editor.

/** @type {{path: string, content: object} | undefined} */
let draft;

/**
 * The stored version on which the user may have based a copy in another editor: the one that was
 * opened, last saved, or last seen in a conflict that the user resolved with "Keep my changes".
 *
 * @type {{path: string, version: unknown} | undefined}
 */
let baseline;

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

/**
 * Returns the baseline of an editor. If the editor has just been opened, that is `stored`.
 *
 * @template T
 * @param {string} path the editor's route path
 * @param {T} stored
 */
export function baselineAt(path, stored) {
    if (baseline?.path !== path) {
        baseline = {path, version: stored};
    }
    return /** @type {T} */ (baseline.version);
}

/**
 * @param {string} path the editor's route path
 * @param {unknown} version
 */
export function setBaseline(path, version) {
    baseline = {path, version};
}

export function forgetBaseline() {
    baseline = undefined;
}

export function discardDraft() {
    if (draft) {
        draft = undefined;
        queueMicrotask(listener);
    }
}
