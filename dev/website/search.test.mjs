import assert from 'node:assert/strict'
import { test } from 'node:test'
import MiniSearch from 'minisearch'
import { search } from './.vitepress/search.mjs'

const { options, searchOptions } = search.options.miniSearch
const index = new MiniSearch({ fields: ['title', 'titles', 'text'], storeFields: ['titles'], searchOptions, ...options })
index.addAll([
  { id: 'tokens', title: 'Tokens', titles: ['ACL'], text: 'Create a secret for each client.' },
  { id: 'clients', title: 'Clients', titles: ['Permissions'], text: 'Traefik needs an ACL token.' },
  { id: 'routes', title: 'Routes', titles: ['HAProxy'], text: 'Traefik reads routes from tags.' },
  { id: 'gossip', title: 'Rotate the key', titles: ['Gossip'], text: 'Install the new key first.' },
])
const find = (query) => index.search(query).map((result) => result.id)

test('ranks a section with all words above one with some of them in its headings', () => {
  assert.deepEqual(find('traefik acl token'), ['clients', 'tokens', 'routes'])
})

test('finds a section when none contains all words', () => {
  assert.deepEqual(find('rotating expired keys'), ['gossip'])
})

test('indexes guides but not internals', () => {
  const render = (relativePath) => search.options._render('text', { relativePath }, { render: (source) => source })
  assert.deepEqual(['guides/tls.md', 'internals/rpc.md'].map(render), ['text', ''])
})
