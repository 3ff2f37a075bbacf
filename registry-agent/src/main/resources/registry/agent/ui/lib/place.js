// @ts-check
// Remembers the user's place on the page of each browser history entry, for Back and Forward.
//
// The browser cannot restore the place itself, because the page is empty until its data has loaded.
// A scroll offset is not enough either: rows come and go, and the height of off-screen rows is only
// an estimate. A place therefore consists of the rows that were visible, and is restored this way:
//
// 1. Components start with their previous state, such as the number of rows; see usePlaceState.
// 2. After each render, the page scrolls until these rows are where they were.
// 3. This stops when the page has loaded, or when the user does anything.
import {useState} from '../vendor/preact.js';

/**
 * @typedef {object} Place
 * @property {Map<string, unknown>} state the values of {@link usePlaceState}, by name
 * @property {number} scrollY used if none of the rows exists anymore
 * @property {Map<string, number>} tops the offset of each visible row in the viewport, by identity
 * @property {{row: string, href: string}} [focus] the focused link, from which j and k continue
 */

/** The elements that can mark a place. Headings count as rows. */
const ROWS = 'main :is(tbody tr, li, h2)';

/** @type {Map<number, Place>} */
const places = new Map();

/** @type {number | undefined} */
let currentEntry;

/** @type {Place['state']} */
let state = new Map();

/** @type {Place | undefined} */
let restoring;

/**
 * Like `useState`, but the value returns when the user comes back to the page.
 *
 * @template T
 * @param {string} name
 * @param {T} initial
 * @param {(saved: T, next: T) => T} [combine] selects the value to save if components share a name
 * @returns {[T, (value: T) => void]}
 */
export function usePlaceState(name, initial, combine = (_, next) => next) {
    const saved = () => /** @type {T} */ (state.get(name) ?? initial);
    const [value, setValue] = useState(saved);
    return [value, next => {
        state.set(name, combine(saved(), next));
        setValue(next);
    }];
}

/**
 * Identifies a row by its section and key. A row without a key is known by its links and times.
 *
 * @param {HTMLElement} row
 */
function identityOf(row) {
    const marks = [...row.querySelectorAll('a, time')]
        .map(mark => mark.getAttribute('href') ?? mark.getAttribute('datetime'));
    const section = row.closest('section')?.querySelector('h2')?.textContent;
    return `${section} ${row.dataset.key ?? (marks.join(' ') || row.textContent)}`;
}

/** Returns the rows whose identity is unique, by that identity. */
function identifyRows() {
    const rows = /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll(ROWS));
    return new Map([...Map.groupBy(rows, identityOf)]
        .filter(([, group]) => group.length === 1)
        .map(([identity, [row]]) => [identity, row]));
}

/** @returns {Place} */
function currentPlace() {
    /** @type {Place} */
    const place = {state, scrollY, tops: new Map()};
    const focused = document.activeElement;
    for (const [identity, row] of identifyRows()) {
        const {top, bottom} = row.getBoundingClientRect();
        if (bottom > 0 && top < innerHeight) {
            place.tops.set(identity, top);
            if (focused instanceof HTMLAnchorElement && row.contains(focused)) {
                place.focus = {row: identity, href: focused.href};
            }
        }
    }
    return place;
}

/**
 * Saves the place on the displayed page if the history entry has changed. Call it before rendering.
 *
 * @param {number} entry the ID of the history entry to render
 * @param {boolean} isSamePage whether only the search differs, so that components keep their state
 */
export function switchPlace(entry, isSamePage) {
    if (entry === currentEntry) {
        return;
    }
    if (currentEntry !== undefined) {
        places.set(currentEntry, restoring ?? currentPlace());
    }
    currentEntry = entry;
    restoring = places.get(entry);
    if (!isSamePage) {
        state = restoring?.state ?? new Map();
    }
}

/**
 * Moves to the saved place, if there is one to restore. Call it after rendering.
 *
 * @param {boolean} hasLoaded whether all requests of the page have completed
 */
export function restorePlace(hasLoaded) {
    if (!restoring) {
        return;
    }
    const {focus} = restoring;
    const rows = identifyRows();
    if (focus) {
        const links = rows.get(focus.row)?.querySelectorAll('a') ?? [];
        [...links].find(link => link.href === focus.href)?.focus();
    }
    scrollToPlace(restoring, rows);
    if (hasLoaded) {
        restoring = undefined;
    }
}

/**
 * @param {Place} place
 * @param {Map<string, HTMLElement>} rows
 */
function scrollToPlace(place, rows) {
    const found = [...place.tops].flatMap(([identity, top]) => {
        const row = rows.get(identity);
        return row ? [{row, top, shift: row.getBoundingClientRect().top - top}] : [];
    });
    // At the top, new rows must stay visible.
    if (found.length === 0 || place.scrollY === 0) {
        scrollTo(0, place.scrollY);
        return;
    }
    // The median ignores a row that has moved away from its neighbors, as after a change of status.
    found.sort((one, other) => one.shift - other.shift);
    const {row, top} = found[Math.floor(found.length / 2)];
    // This gives the surrounding rows their real height; see "content-visibility" in tables.css.
    row.scrollIntoView({block: 'nearest'});
    scrollBy(0, row.getBoundingClientRect().top - top);
}

for (const type of ['keydown', 'pointerdown', 'wheel']) {
    addEventListener(type, () => {
        restoring = undefined;
    }, {capture: true, passive: true});
}
