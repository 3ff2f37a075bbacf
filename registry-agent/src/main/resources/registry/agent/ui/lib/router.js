// Maps the URL fragment to a route, and guards against navigating away from unsaved changes.
import {useLayoutEffect} from '../vendor/preact.js';
import {url} from './api.js';

/** The fragment of the displayed page. It differs from the URL while a navigation is blocked. */
let displayedHash = location.hash;

let hasUnsavedChanges = false;
let listener = () => {};

export const serviceHref = name => url`#/services/${name}`;
export const instanceHref = (service, node, id) => url`#/services/${service}/${node}/${id}`;
export const nodeHref = name => url`#/nodes/${name}`;
export const prefixHref = prefix => prefix ? url`#/kv/${prefix}` : '#/kv';
export const keyHref = key => url`#/key/${key}`;

const pathOf = hash => hash.replace(/^#?\/?/, '').replace(/\?.*/s, '');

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
    // A key is a single parameter, even if its slashes are not encoded.
    const isKey = ['kv', 'key'].includes(section) && segments.length > 0;
    const search = new URLSearchParams(displayedHash.match(/\?.*/s)?.[0]).get('q') ?? '';
    return {path, section, params: isKey ? [segments.join('/')] : segments, search};
}

/** Sets the function that is called when the route changes or a navigation is blocked. */
export function onNavigation(callback) {
    listener = callback;
}

/** Changes the search query without adding a browser history entry. */
export function setSearch(search) {
    displayedHash = `#/${pathOf(displayedHash)}${search && url`?q=${search}`}`;
    history.replaceState(null, '', displayedHash);
    listener();
}

/** Navigates without the check for unsaved changes, for example after saving them. */
export function navigate(hash) {
    hasUnsavedChanges = false;
    location.hash = hash;
}

/** Makes navigation require a confirmation while `unsaved` is true. */
export function useUnsavedChanges(unsaved) {
    useLayoutEffect(() => {
        hasUnsavedChanges = unsaved;
        return () => {
            hasUnsavedChanges = false;
        };
    }, [unsaved]);
}

export const isEditing = () => hasUnsavedChanges;

export const isNavigationBlocked = () =>
    hasUnsavedChanges && pathOf(location.hash) !== pathOf(displayedHash);

/** Completes a blocked navigation, which discards the unsaved changes. */
export function confirmNavigation() {
    displayedHash = location.hash;
    listener();
}

/** Restores the URL of the displayed page if a navigation is blocked. */
export function cancelNavigation() {
    if (isNavigationBlocked()) {
        history.pushState(null, '', displayedHash);
        listener();
    }
}

addEventListener('hashchange', () => isNavigationBlocked() ? listener() : confirmNavigation());

addEventListener('beforeunload', event => {
    if (hasUnsavedChanges) {
        event.preventDefault();
    }
});
