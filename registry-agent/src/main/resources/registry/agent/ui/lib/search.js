// @ts-check
// The query syntax of the search field.

/** @typedef {string | number | false | null | undefined | TermList} Terms */
/** @typedef {Terms[]} TermList */

/**
 * What a search can find in a row.
 *
 * @typedef {object} Searchable
 * @property {Terms} text what the row shows. A word matches any part of it.
 * @property {Terms} [labels] what the UI writes in many rows. Only a whole word matches it, so that
 *     "pass" finds the service "passport" and not every passing service.
 * @property {Terms} [exact] terms that only an equal word matches
 * @property {Terms} [is] the row's status, which is also a label
 * @property {Terms} [tag]
 * @property {Terms} [node]
 */

/** The words of the health summary for the statuses. */
const STATUS_ALIASES = new Map([
    ['critical', 'down'],
    ['warning', 'degraded'],
    ['passing', 'healthy'],
]);

/** @type {(terms: Terms) => string[]} */
const flatten = terms => Array.isArray(terms)
    ? terms.flatMap(flatten)
    : [String(terms || '').toLowerCase()];

/** @param {string} search */
const wordsOf = search => search.split(/\s+/).filter(Boolean);

const QUALIFIED = /^(is|tag|node):(.*)/;

/**
 * Returns the words of a query that have no qualifier, in lowercase and without a leading minus.
 *
 * @param {string} search
 */
export const plainWords = search => wordsOf(search.toLowerCase())
    .map(word => word.replace(/^-(?=.)/, ''))
    .filter(word => !QUALIFIED.test(word));

/**
 * @param {string} word in lowercase
 * @param {Searchable} row
 */
function hasWord(word, {text, labels, exact, is, tag, node}) {
    const [, qualifier, value] = QUALIFIED.exec(word) ?? [];
    const statuses = flatten(is).map(status => [status, STATUS_ALIASES.get(status)]);
    const qualified = {is: statuses, tag, node}[qualifier];
    return flatten(text).some(term => term.includes(word))
        || flatten([labels, is]).some(label => label.split(/[\s,:()]+/).includes(word))
        || flatten(exact).includes(word)
        || (qualified !== undefined && flatten(qualified).some(term => term.startsWith(value)));
}

/**
 * Returns whether a row has every word of the query, and none of those that start with a minus.
 *
 * @param {string} search
 * @param {Searchable} row
 */
export const matches = (search, row) => wordsOf(search.toLowerCase())
    .every(word => /^-./.test(word) ? !hasWord(word.slice(1), row) : hasWord(word, row));

/**
 * Replaces the status filter of a query, and keeps its other words.
 *
 * @param {string} search
 * @param {string} [status] the new status, or undefined for all
 */
export const withStatus = (search, status) => [
    ...wordsOf(search).filter(word => !/^-?is:/i.test(word)),
    ...(status ? [`is:${status}`] : []),
].join(' ');

/**
 * Returns whether a query filters by exactly this status.
 *
 * @param {string} search
 * @param {string} [status] undefined for no filter
 */
export function selectsStatus(search, status) {
    const filter = wordsOf(search.toLowerCase()).filter(word => /^-?is:/.test(word)).join(' ');
    return status
        ? [status, STATUS_ALIASES.get(status)].some(name => filter === `is:${name}`)
        : !filter;
}

/**
 * Returns the non-empty entries of service or node metadata as "key=value".
 *
 * @param {Record<string, string> | null} meta
 */
export const metaTerms = meta =>
    Object.entries(meta ?? {}).filter(([, value]) => value).map(entry => entry.join('='));
