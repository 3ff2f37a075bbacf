// Links to the documentation.
import {config} from '../lib/config.js';
import {html} from '../lib/html.js';
import {ExternalLink} from './text.js';

/**
 * A link to the documentation site. It renders nothing if no site is configured.
 *
 * @param {{page?: string}} props the path of a file in `docs/`, with an optional anchor
 */
export function DocsLink({page = 'index.md', children = 'Documentation'}) {
    const href = config.docsUrl.replace(/\/?$/, '/') + page.replace('.md', '.html');
    return html`<${ExternalLink} href=${href}>${children}<//>`;
}
