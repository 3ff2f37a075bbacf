import { copyFileSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { slug } from 'github-slugger'
import { defineConfig } from 'vitepress'
import { search } from './search.mjs'
import { sidebar } from './sidebar.mjs'

const root = path.resolve(import.meta.dirname, '../../..')
const docs = path.join(root, 'docs')
const openApi = 'api-spec/src/main/resources/openapi/registry.yaml'
const logo = `data:image/svg+xml;base64,${readFileSync(path.join(root, 'dev/website/logo.svg'), 'base64')}`

// GitHub Actions sets GITHUB_REPOSITORY. A local build has no links to the source code.
const repository = process.env.GITHUB_REPOSITORY && `https://github.com/${process.env.GITHUB_REPOSITORY}`
const base = `${process.env.DOCS_BASE_PATH ?? ''}/`

/** Rewrites the links to files outside docs/, which work on GitHub but are not pages of the site. */
function repositoryLinks(md) {
  md.core.ruler.push('repository-links', (state) => {
    for (const tokens of state.tokens.map((block) => block.children ?? [])) {
      tokens.forEach((token, index) => {
        const href = token.type === 'link_open' && token.attrGet('href')
        if (!href || !href.startsWith('../')) return
        const file = path.relative(root, path.resolve(path.dirname(state.env.path), href))
        if (file.startsWith('docs/')) return
        if (file === openApi) {
          token.attrSet('href', `${base}openapi.yaml`)
          token.attrSet('download', '')
        } else if (repository) {
          token.attrSet('href', `${repository}/blob/main/${file}`)
        } else {
          const close = tokens.slice(index).find((next) => next.type === 'link_close')
          Object.assign(token, { type: 'text', content: '' })
          Object.assign(close, { type: 'text', content: '' })
        }
      })
    }
  })
}

/** Prevents Vue from evaluating templates such as `{{ GetPrivateIP }}` in text and inline code. */
function literalBraces(md) {
  for (const rule of ['text', 'code_inline']) {
    const render = md.renderer.rules[rule]
    md.renderer.rules[rule] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;')
  }
}

/** Displays a block quote that starts with **Warning:** or **Note:** as a colored box. */
function callouts(md) {
  const styles = { 'Warning:': 'warning', 'Note:': 'info' }
  md.core.ruler.push('callouts', ({ tokens }) => {
    tokens.forEach((token, index) => {
      const style = token.type === 'blockquote_open' && styles[tokens[index + 2].content.match(/^\*\*(.*?)\*\*/)?.[1]]
      if (!style) return
      token.attrSet('class', `custom-block ${style}`)
      token.tag = 'div'
      tokens.slice(index).find((next) => next.type === 'blockquote_close').tag = 'div'
    })
  })
}

/** Resolves the pages' imports of Vue, which Node.js cannot find because docs/ is outside this package. */
const resolveVueFromHere = {
  name: 'resolve-vue-from-here',
  resolveId(id, importer) {
    if (/^vue($|\/)/.test(id) && importer?.startsWith(docs)) return this.resolve(id, import.meta.filename)
  },
}

export default defineConfig({
  title: 'registry',
  description: 'A Consul-compatible service registry that keeps HAProxy in sync',
  lang: 'en-US',
  head: [['link', { rel: 'icon', href: logo }]],
  base,
  srcDir: docs,
  outDir: path.join(root, 'target/docs'),
  cacheDir: path.join(root, 'target/docs-cache'),
  metaChunk: true,
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    // Anchors must be the same as on GitHub, where the same files are read.
    anchor: { slugify: slug },
    attrs: { disable: true },
    languageAlias: { haproxy: 'nginx' },
    config: (md) => md.use(repositoryLinks).use(literalBraces).use(callouts),
  },
  themeConfig: {
    logo,
    nav: [
      { text: 'Get started', link: '/getting-started/quick-start', activeMatch: '^/getting-started/' },
      { text: 'Concepts', link: '/concepts/architecture', activeMatch: '^/concepts/' },
      { text: 'Guides', link: '/guides/register-services', activeMatch: '^/guides/' },
      { text: 'Reference', link: '/reference/cli', activeMatch: '^/reference/' },
    ],
    sidebar: sidebar(docs),
    outline: [2, 3],
    search,
    ...(repository && { editLink: { pattern: `${repository}/edit/main/docs/:path` } }),
  },
  vite: {
    plugins: [resolveVueFromHere],
    build: { chunkSizeWarningLimit: 2000 },
  },
  buildEnd: (site) => copyFileSync(path.join(root, openApi), path.join(site.outDir, 'openapi.yaml')),
})
