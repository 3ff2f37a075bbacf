// The page for a route that no other page matches.
import {html} from '../lib/html.js';
import {Empty, PageHeader} from '../components/page.js';

export const notFoundPage = {
    title: () => 'Page not found',
    View: () => html`
        <${PageHeader} title="Page not found"/>
        <${Empty}>
            <p>The web UI has no page at this address.</p>
            <a href="#/">Go to the Overview</a>
        <//>`,
};
