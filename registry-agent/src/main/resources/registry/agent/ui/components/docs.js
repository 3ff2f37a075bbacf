// Links to the documentation.
import {html, useState} from '../vendor/preact.js';
import {config} from '../lib/config.js';
import {Copyable} from './copy.js';
import {Dialog} from './dialog.js';
import {ExternalLink} from './text.js';

/** The directory in which the packages install the documentation. */
const INSTALLED_DOCS = '/usr/share/doc/registry-agent/docs/';

/**
 * A link to the documentation site. If no site is configured, it opens a dialog with the location
 * of the installed copy, because browsers do not follow links to local files.
 *
 * @param {{page?: string}} props the path of a file in `docs/`, with an optional anchor
 */
export function DocsLink({page = 'index.md', children = 'Documentation'}) {
    const [open, setOpen] = useState(false);
    if (config.docsUrl) {
        const href = config.docsUrl.replace(/\/?$/, '/') + page.replace('.md', '.html');
        return html`<${ExternalLink} href=${href}>${children}<//>`;
    }
    const close = () => setOpen(false);
    return html`
        <button type="button" class="plain link" onClick=${() => setOpen(true)}>${children}</button>
        ${open && html`
            <${Dialog} title="Documentation" onClose=${close}>
                <div class="stack">
                    <p>The package installs this page on every agent's host:</p>
                    <${Copyable} text=${INSTALLED_DOCS + page.replace(/#.*/, '')} name="path"/>
                    <p>To link to a hosted copy instead, set <code>ui_config.docs_url</code>.</p>
                    <div class="actions"><button type="button" onClick=${close}>Close</button></div>
                </div>
            <//>`}`;
}
