// @ts-check
// Finds services by the ID or port of an instance. The list of services has neither, and the whole
// catalog is too large to watch, so the servers evaluate each word of the search as a filter.
import {url} from './api.js';
import {plainWords} from './search.js';
import {query} from './store.js';

/** The servers limit the size of a regular expression. */
const MAX_WORD_LENGTH = 256;

/** @param {string} search */
const wordsOf = search => plainWords(search).filter(word => word.length <= MAX_WORD_LENGTH);

/**
 * Returns the path that lists the services with an instance that has this port, or whose ID starts
 * with the word. An ID often ends in a host name or a UUID, which many words would match.
 *
 * @param {string} word
 */
function pathFor(word) {
    const pattern = `(?i)^${word.toWellFormed().replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}`;
    const conditions = [
        `Service.ID matches "${pattern.replace(/["\\]/g, '\\$&')}"`,
        ...(/^[1-9]\d{0,4}$/.test(word) ? [`Service.Port == ${word}`] : []),
    ];
    return url`/v1/internal/ui/services?filter=${conditions.join(' or ')}`;
}

/**
 * Returns the paths that a page must watch for {@link instanceWords}.
 *
 * @param {string} search
 */
export const instanceSearchPaths = search => wordsOf(search).map(pathFor);

/**
 * Returns a function that lists the words of a search that match an instance of a named service.
 *
 * @param {string} search
 * @returns {(service: string) => string[]}
 */
export function instanceWords(search) {
    const results = wordsOf(search).map(word => {
        /** @type {{Name: string}[]} */
        const services = query(pathFor(word)).data ?? [];
        return {word, names: new Set(services.map(service => service.Name))};
    });
    return service => results.filter(({names}) => names.has(service)).map(({word}) => word);
}
