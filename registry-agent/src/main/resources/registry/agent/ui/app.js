// The frame of all pages: addresses, navigation, search, keyboard.
import {html, render} from './preact.js';
import {fault, follow, isPaused, judged, knownAt, onChange, pause, read, useToken, visit} from './live.js';
import {clean, matches, moment, toneOf} from './text.js';
import {agent, usePoll} from './parts.js';
import {haproxy} from './haproxy.js';
import {now, problems} from './now.js';
import {instance, service, services, SERVICES, ServiceTable, serviceTexts} from './services.js';
import {node, nodes, NODES, nodesWithState, NodeTable, nodeTexts} from './nodes.js';
import {folder, key} from './kv.js';
import {locks} from './locks.js';
import {cluster} from './cluster.js';
import {access} from './access.js';

/** Pages by the first part of their address and the number of names that follow. */
const PAGES = {
    '0': now, 'services0': services, 'services1': service, 'services3': instance, 'nodes0': nodes, 'nodes1': node,
    'kv0': folder, 'kv1': folder, 'key1': key, 'locks0': locks, 'haproxy0': haproxy, 'cluster0': cluster, 'access0': access,
    // As Consul's page has them: services/web/instances, nodes/n1/health-checks.
    'services2': service, 'nodes2': node,
};

/** First part of the address, name, and the key that opens it after a g. */
const TABS = [['', 'Now', 'h'], ['services', 'Services', 's'], ['nodes', 'Nodes', 'n'], ['kv', 'Key/Value', 'k'],
    ['locks', 'Locks', 'l'], ['haproxy', 'HAProxy', 'p'], ['cluster', 'Cluster', 'c'], ['access', 'Access', 'a']];

function decoded(part) {
    try {
        return decodeURIComponent(part);
    } catch {
        return part;
    }
}

/** {name, args, search, page} of the address: #/NAME/ARG/…?q=SEARCH. */
function route() {
    const [, path, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
    const [name, ...parts] = path.split('/').map(decoded);
    // Keys have slashes.
    const args = /^(kv|key)$/.test(name) && parts.length ? [parts.join('/')] : parts;
    return {name, args, search: new URLSearchParams(query).get('q') ?? '', page: PAGES[name + args.length]};
}

let shown = '';

function draw() {
    const {name, args, search, page = now} = route();
    follow([...new Set([...page.reads(...args, search), ...search ? [SERVICES, NODES] : []])]);
    const title = typeof page.title === 'string' ? page.title : page.title(...args);
    const count = problems().filter(each => toneOf(each) === 'critical').length;
    document.title = `${count ? `(${count}) ` : ''}${clean(title)} · ${agent.datacenter}`;
    render(html`<${Frame} name=${name} search=${search} count=${count}>
        <${page.View} key=${name + args.join('/')} args=${args} search=${search}/>
        ${search && html`<${Elsewhere} search=${search} page=${page}/>`}
    </${Frame}>`, document.body);
    const address = location.hash.replace(/\?.*/s, '');
    if (shown !== address) {
        // A screen reader begins with the new page's heading.
        shown && document.querySelector('main h1')?.focus({preventScroll: true});
        shown && scrollTo(0, 0);
        document.querySelector('header [aria-current]')?.scrollIntoView({block: 'nearest'});
        shown = address || '#/';
    }
}

function Frame({name, search, count, children}) {
    const health = judged(), old = health?.Leader === false;
    const why = !old && fault();
    const link = isPaused() ? 'paused' : old || why ? 'disconnected' : 'live';
    const {body: datacenters = []} = usePoll('/v1/catalog/datacenters');
    const type = event => {
        const query = event.target.value && `?q=${encodeURIComponent(event.target.value)}`;
        history.replaceState(null, '', (location.hash || '#/').replace(/(\?.*)?$/s, query));
        draw();
    };
    return html`<header>
            <a class="brand" href="#/"><b>registry</b> ${datacenters.length < 2 && html`<span>${agent.datacenter}</span>`}</a>
            ${datacenters.length > 1 && html`<select aria-label="Datacenter" value=${agent.datacenter}
                onChange=${({target}) => visit(target.selectedIndex ? target.value : '')}>
                ${datacenters.map(each => html`<option value=${each}>${each}</option>`)}</select>`}
            <nav aria-label="Pages">${TABS.map(([tab, label]) => html`
                <a href=${`#/${tab}`} aria-current=${tab === (name === 'key' ? 'kv' : name) ? 'page' : null}>${label}
                    ${tab === '' && count > 0 && html`<span class="count" aria-label="${count} urgent">${count}</span>`}</a>`)}</nav>
            <input type="search" aria-label="Search" placeholder=${matchMedia('(hover: hover)').matches ? 'Search  /' : 'Search'} value=${search} onInput=${type}/>
            <button class="link ${link}" onClick=${pause} title=${isPaused() ? 'Go on' : 'Pause'}>${link}</button>
        </header>
        ${health && !old && !health.Complete && html`<${TokenForm} banner text="Your token may not see everything here. Another one"/>`}
        ${old && html`<p class="banner" role="alert">${name !== '' && `${clean(health.Message)}. `}Below is the last known state${knownAt() > 0 && `, of ${moment(knownAt())}`}.</p>`}
        ${why && html`<p class="banner" role="alert">${why.status === 403 ? '' : `Not updated since ${moment(why.since)}: `}${clean(why.text)}</p>`}
        <main>${children}</main>
        <footer><button onClick=${() => document.getElementById('help').showModal()}>Shortcuts and token</button> ${clean(agent.node)}</footer>
        <p class="aloud" role="status">${clean(health?.Message)}</p><${Help}/>`;
}

/** Services and nodes that match, whatever the page is. */
function Elsewhere({search, page}) {
    const found = (read(SERVICES) ?? []).filter(each => matches(search, serviceTexts(each)));
    const hosts = nodesWithState().filter(each => matches(search, nodeTexts(each)));
    return html`${page !== services && found.length > 0 && html`<h2>Services</h2><${ServiceTable} of=${found}/>`}
        ${page !== nodes && hosts.length > 0 && html`<h2>Nodes</h2><${NodeTable} of=${hosts}/>`}`;
}

const tokenForm = event => {
    event.preventDefault();
    useToken(new FormData(event.target).get('token'));
};

const TokenForm = ({text, banner}) => html`<form class=${banner ? 'banner' : null} onSubmit=${tokenForm}>
    <label>${text} <input name="token" type="password" autocomplete="off"/></label> <button>Sign in</button>
</form>`;

const Help = () => html`<dialog id="help" aria-label="Shortcuts and token">
    <h2>Shortcuts</h2>
    <dl>
        <div><dt><kbd>/</kbd></dt><dd>search: words, <code>-word</code>, <code>is:critical</code>, <code>tag:blue</code>, <code>node:n1</code></dd></div>
        <div><dt><kbd>j</kbd> <kbd>k</kbd> <kbd>Enter</kbd></dt><dd>next row, last row, open</dd></div>
        <div><dt><kbd>Esc</kbd></dt><dd>leave the search; back</dd></div>
        ${TABS.map(([, label, letter]) => html`<div><dt><kbd>g</kbd> <kbd>${letter}</kbd></dt><dd>${label}</dd></div>`)}
    </dl>
    <h2>Token</h2>
    <${TokenForm} text="Sent with each request until this tab is closed"/>
    <footer><button onClick=${() => document.getElementById('help').close()}>Close</button></footer>
</dialog>`;

let last = '';

document.addEventListener('keydown', event => {
    const field = document.querySelector('input[type=search]');
    if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog[open]')) {
        return;
    }
    if (event.target.matches('input, textarea')) {
        if (event.key === 'Escape') {
            event.target.blur();
        }
        return;
    }
    const tab = last === 'g' && TABS.find(([, , letter]) => letter === event.key);
    const rows = [...document.querySelectorAll('main a.go')];
    const step = {j: 1, k: -1}[event.key];
    if (tab) {
        location.hash = `#/${tab[0]}`;
    } else if (event.key === '/') {
        event.preventDefault();
        field.select();
    } else if (event.key === '?') {
        document.getElementById('help').showModal();
    } else if (event.key === 'Escape') {
        history.back();
    } else if (step && rows.length) {
        rows.at(Math.min(rows.length - 1, Math.max(0, rows.indexOf(document.activeElement) + step))).focus();
    }
    last = event.key;
});

/** Updates that come together are drawn together. */
let soon;
onChange(() => {
    clearTimeout(soon);
    soon = setTimeout(draw, 20);
});
addEventListener('hashchange', draw);
setInterval(draw, 10_000);
draw();
