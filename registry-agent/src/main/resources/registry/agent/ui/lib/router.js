// Maps the URL fragment to a route, and guards against navigating away from unsaved changes.
import {useLayoutEffect} from '../vendor/preact.js';
import {url} from './api.js';
import {discardDraft, draftPath, forgetBaseline, onDraftChange} from './draft.js';

/** The fragment of the displayed page. It differs from the URL while a navigation is blocked. */
let displayedHash = location.hash;

/** The ID of the browser history entry of the displayed page. */
let displayedEntry = identifyEntry();

let pendingChanges = 0;
let showsSecret = false;
let listener = () => {};

export const serviceHref = name => url`#/services/${name}`;
export const instanceHref = (service, node, id) => url`#/services/${service}/${node}/${id}`;
export const nodeHref = name => url`#/nodes/${name}`;
export const prefixHref = prefix => prefix ? url`#/kv/${prefix}` : '#/kv';
export const keyHref = key => url`#/key/${key}`;

const pathOf = hash => hash.replace(/^#?\/?/, '').replace(/\?.*/s, '');

/** Returns the ID of the current history entry, and assigns one if the entry is new. */
function identifyEntry() {
    if (!history.state) {
        history.replaceState({id: Math.random()}, '');
    }
    return history.state.id;
}

export const currentEntry = () => displayedEntry;

function decode(segment) {
    try {
        return decodeURIComponent(segment);
    } catch {
        return segment;
    }
}

/**
 * Parses a fragment of the form `#/SECTION/PARAMETER/…?q=SEARCH`.
 *
 * @returns {{path: string, section: string, params: string[], search: string}}
 */
export function currentRoute() {
    const path = pathOf(displayedHash);
    const [section, ...segments] = path.split('/').map(decode);
    const search = new URLSearchParams(displayedHash.match(/\?.*/s)?.[0]).get('q') ?? '';
    return {path, section, params: paramsOf(section, segments), search};
}

function paramsOf(section, segments) {
    if (!['kv', 'key'].includes(section) || segments.length === 0) {
        return segments.join('/') ? segments : [];
    }
    // A key is a single parameter, even if its slashes are not encoded.
    const name = segments.join('/');
    // Without its last slash, the prefix of a folder would also match the folder's siblings.
    return [section === 'kv' && /[^/]$/.test(name) ? `${name}/` : name];
}

/** Sets the function that is called when the route changes or a navigation is blocked. */
export function onNavigation(callback) {
    listener = callback;
}

/** Changes the search query without adding a browser history entry. */
export function setSearch(search) {
    displayedHash = `#/${pathOf(displayedHash)}${search && url`?q=${search}`}`;
    history.replaceState({id: displayedEntry}, '', displayedHash);
    listener();
}

/** Navigates without asking, for example after saving. */
export function navigate(hash) {
    location.hash = hash;
    confirmNavigation();
}

/** Makes navigation require a confirmation, because the page shows a secret only once. */
export function useSecretGuard() {
    useLayoutEffect(() => {
        showsSecret = true;
        return () => {
            showsSecret = false;
        };
    }, []);
}

/**
 * Sends a change, and delays any navigation until it has succeeded. A failure cancels the
 * navigation, so that the user sees the error.
 */
export async function holdNavigation(send) {
    pendingChanges++;
    try {
        await send();
    } catch (error) {
        cancelNavigation();
        throw error;
    } finally {
        pendingChanges--;
        continueNavigation();
    }
}

/** The draft survives a visit to the sign-in page, because saving it may need another token. */
const leavesDraft = () =>
    draftPath() !== undefined && ![draftPath(), 'sign-in'].includes(pathOf(location.hash));

/** @returns {'change'|'secret'|'draft'|undefined} what blocks a navigation, if there is one */
export function navigationObstacle() {
    if (pathOf(location.hash) === pathOf(displayedHash)) {
        return undefined;
    }
    if (pendingChanges > 0) {
        return 'change';
    }
    if (showsSecret) {
        return 'secret';
    }
    return leavesDraft() ? 'draft' : undefined;
}

/** Completes a navigation even if it is blocked. Leaving an editor discards its draft. */
export function confirmNavigation() {
    if (leavesDraft()) {
        discardDraft();
    }
    if (draftPath() === undefined && pathOf(location.hash) !== pathOf(displayedHash)) {
        forgetBaseline();
    }
    displayedHash = location.hash;
    displayedEntry = identifyEntry();
    listener();
}

/** Restores the URL of the displayed page if a navigation is blocked. */
export function cancelNavigation() {
    if (navigationObstacle()) {
        history.pushState({id: displayedEntry}, '', displayedHash);
        listener();
    }
}

const continueNavigation = () => navigationObstacle() ? listener() : confirmNavigation();

// See place.js.
history.scrollRestoration = 'manual';

// A link to the displayed page replaces its history entry, and causes no "hashchange".
addEventListener('popstate', () => {
    if (!history.state && location.hash === displayedHash) {
        history.replaceState({id: displayedEntry}, '');
    }
});

addEventListener('hashchange', continueNavigation);
onDraftChange(continueNavigation);

addEventListener('beforeunload', event => {
    if (draftPath() !== undefined || showsSecret) {
        event.preventDefault();
    }
});
