// The entry point: selects the page for the current route, subscribes to its data and renders it.
import {render} from './vendor/preact.js';
import {config, redirectToDatacenter} from './lib/config.js';
import {sanitize} from './lib/format.js';
import {html} from './lib/html.js';
import {IDENTITY_PATHS, shareSignIn} from './lib/identity.js';
import {installShortcuts} from './lib/keyboard.js';
import {restorePlace, switchPlace} from './lib/place.js';
import {currentEntry, currentRoute, onNavigation} from './lib/router.js';
import {
    healthSummary,
    isPaused,
    onChange,
    query,
    subscribe,
    togglePause,
    tokenGeneration,
} from './lib/store.js';
import {criticalProblemCount} from './lib/summary.js';
import {ActionDialog} from './components/action.js';
import {DATACENTERS, Layout, NAVIGATION} from './components/layout.js';
import {Section} from './components/page.js';
import {aclEditorPage} from './pages/acl-editor.js';
import {aclListPage} from './pages/acl-list.js';
import {clusterPage} from './pages/cluster.js';
import {haproxyPage} from './pages/haproxy.js';
import {instancePage} from './pages/instance.js';
import {kvEditorPage} from './pages/kv-editor.js';
import {kvListPage, MatchingKey} from './pages/kv-list.js';
import {nodePage} from './pages/node.js';
import {matchingNodes, nodesPage, NodeTable} from './pages/nodes.js';
import {notFoundPage} from './pages/not-found.js';
import {overviewPage} from './pages/overview.js';
import {servicePage} from './pages/service.js';
import {matchingServices, servicesPage, ServiceTable} from './pages/services.js';
import {sessionsPage} from './pages/sessions.js';
import {isSignInRequired, signInPage} from './pages/sign-in.js';

/**
 * @typedef {object} Page
 * @property {function(Route): string} title
 * @property {function(Route): string[]} [watches] API paths to fetch when their index changes
 * @property {function(Route): string[]} [polls] API paths to fetch periodically
 * @property {function(Route): *} View the component, which gets the route as its properties
 *
 * @typedef {ReturnType<currentRoute>} Route
 */

/**
 * The pages of each section, indexed by the number of route parameters. Paths of Consul's UI, such
 * as services/web/instances and nodes/web1/health-checks, lead to the corresponding page.
 *
 * @type {Map<string, Page[]>}
 */
const PAGES = new Map([
    ['', [overviewPage]],
    ['services', [servicesPage, servicePage, servicePage, instancePage]],
    ['nodes', [nodesPage, nodePage, nodePage]],
    ['kv', [kvListPage, kvListPage]],
    ['key', [kvListPage, kvEditorPage]],
    ['sessions', [sessionsPage]],
    ['haproxy', [haproxyPage]],
    ['cluster', [clusterPage]],
    ['acls', [aclListPage, aclListPage, aclEditorPage]],
    ['sign-in', [signInPage]],
]);

/** Updates that arrive within this time are rendered together. */
const RENDER_DELAY_MILLIS = 20;

/** The interval for updating relative times such as "4 min". */
const CLOCK_INTERVAL_MILLIS = 10_000;

let renderedPath;
let renderTimer;

function pageFor({section, params}) {
    return isSignInRequired() ? signInPage : PAGES.get(section)?.[params.length] ?? notFoundPage;
}

/** Follows a link to Consul's UI that has a datacenter in place of the section, as in /ui/dc2. */
function redirectIfDatacenter({path, section}) {
    if (!PAGES.has(section) && query(DATACENTERS).data?.includes(section.toLowerCase())) {
        redirectToDatacenter(section.toLowerCase(), `#/${path.replace(/^[^/]*\/?/, '')}`);
    }
}

function renderApp() {
    const route = currentRoute();
    const page = pageFor(route);
    redirectIfDatacenter(route);
    if (route.path !== renderedPath && isPaused()) {
        togglePause();
    }
    const searchPaths = route.search
        ? [...servicesPage.watches(route), ...nodesPage.watches()]
        : [];
    const watched = [...new Set([...(page.watches?.(route) ?? []), ...searchPaths])];
    const polled = [...IDENTITY_PATHS, DATACENTERS, ...(page.polls?.(route) ?? [])];
    subscribe(watched, polled);
    switchPlace(currentEntry(), route.path === renderedPath);

    const criticalCount = criticalProblemCount();
    const prefix = criticalCount > 0 ? `(${criticalCount}) ` : '';
    document.title = `${prefix}${sanitize(page.title(route))} · ${config.datacenter} · registry`;
    // A new key discards the state of the components, such as a secret that another token has read.
    const key = `${tokenGeneration()} ${page === signInPage} ${route.path}`;
    render(html`
        <${Layout} route=${route} criticalCount=${criticalCount}
            showsSummary=${page === overviewPage}>
            <${page.View} key=${key} ...${route}/>
            <${ActionDialog} key=${`dialog ${key}`}/>
            ${route.search && html`<${GlobalSearchResults} ...${route} page=${page}/>`}
        <//>`, document.body);

    if (route.path !== renderedPath) {
        if (renderedPath !== undefined) {
            // Screen readers start reading a new page at its heading.
            document.querySelector('main h1')?.focus({preventScroll: true});
            scrollTo(0, 0);
        }
        document.querySelector('header [aria-current]')?.scrollIntoView({block: 'nearest'});
        renderedPath = route.path;
    }
    restorePlace(healthSummary() !== undefined && [...watched, ...polled].every(hasResult));
}

const hasResult = path => query(path).data !== undefined || query(path).error !== undefined;

/** The key, services and nodes that match the search. Every page shows them below its results. */
function GlobalSearchResults({section, search, params, page}) {
    const services = page === servicesPage ? [] : matchingServices(search);
    const nodes = page === nodesPage ? [] : matchingNodes(search);
    return html`
        <${MatchingKey} section=${section} search=${search}
            listedPrefix=${page === kvListPage ? params[0] ?? '' : null}/>
        ${services.length > 0 && html`
            <${Section} title="Matching services"><${ServiceTable} rows=${services}/><//>`}
        ${nodes.length > 0 && html`
            <${Section} title="Matching nodes"><${NodeTable} rows=${nodes}/><//>`}`;
}

onChange(() => {
    clearTimeout(renderTimer);
    renderTimer = setTimeout(renderApp, RENDER_DELAY_MILLIS);
});
onNavigation(renderApp);
installShortcuts(NAVIGATION);
shareSignIn();
setInterval(renderApp, CLOCK_INTERVAL_MILLIS);
renderApp();
