// The query syntax of the search field.

/**
 * Returns whether the terms contain every word of the query, and none of the words that start
 * with a minus sign. Callers include qualified terms such as "is:critical" and "tag:blue".
 *
 * @param {string} search
 * @param {...*} terms strings, or nested arrays of strings
 */
export function matches(search, ...terms) {
    const words = search.toLowerCase().split(/\s+/).filter(Boolean);
    if (words.length === 0) {
        return true;
    }
    const text = terms.flat(Infinity).join('\n').toLowerCase();
    return words.every(word =>
        /^-./.test(word) ? !text.includes(word.slice(1)) : text.includes(word));
}

export const tagTerms = tags => (tags ?? []).map(tag => `tag:${tag}`);

/** Returns the non-empty entries of service or node metadata as "key=value". */
export const metaTerms = meta =>
    Object.entries(meta ?? {}).filter(([, value]) => value).map(entry => entry.join('='));
