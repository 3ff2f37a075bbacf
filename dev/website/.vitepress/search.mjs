// VitePress serializes these functions and runs them in the browser, so they cannot use imports or outer variables.

/** Drops stop words and strips common suffixes, so that "rotating keys" finds "Rotate the key". */
function processTerm(term) {
  const word = term.toLowerCase()
  if (/^(a|an|and|are|can|do|does|for|from|how|i|in|is|it|my|of|on|the|to|what|when|which|why|with)$/.test(word)) {
    return null
  }
  return word.length < 5 ? word.replace(/(?<=...)(?<!s)s$/, '') : word.replace(/(?<=...)(ations?|ating|ated|ates?|ings?|ments?|ed|es?|(?<!s)s|y|ies)$/, '')
}

/** Ranks guides first and the HTTP API reference last. The top of a page ranks above its sections. */
function boostDocument(id, term, section) {
  if (id.includes('/reference/http-api')) return 0.5
  const pageBoost = id.includes('/guides/') ? 1.3 : id.includes('/reference/') ? 0.8 : 1
  return section.titles.length === 0 ? 1.4 * pageBoost : pageBoost
}

/**
 * Doubles a result's score for each word of the query that it contains. Requiring all words would hide a guide that
 * uses a synonym for one of them. MiniSearch has no option for this, but it runs the filter before it sorts by score.
 */
function preferAllWords(result) {
  result.score *= 2 ** result.queryTerms.length
  return true
}

export const search = {
  provider: 'local',
  options: {
    detailedView: true,
    // Pages for contributors are not indexed.
    _render: (source, env, md) => (env.relativePath.startsWith('internals/') ? '' : md.render(source, env)),
    miniSearch: {
      options: { processTerm },
      searchOptions: { boostDocument, filter: preferAllWords, fuzzy: 0.1, boost: { title: 4, titles: 2, text: 1 } },
    },
  },
}
