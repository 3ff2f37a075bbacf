// The parts that surround every page: top bar, banners and footer.
import {useState} from '../vendor/preact.js';
import {config, remoteDatacenter, selectDatacenter} from '../lib/config.js';
import {formatTime, isKnownTime, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {areAclsEnabled, currentToken, isSignedIn, signOut, tokenName} from '../lib/identity.js';
import {
    cancelNavigation,
    confirmNavigation,
    navigationObstacle,
    setSearch,
} from '../lib/router.js';
import {
    displayedTime,
    hasNoLeader,
    hasPageData,
    healthSummary,
    isPaused,
    isStale,
    lastLeaderContact,
    query,
    staleDataError,
    togglePause,
} from '../lib/store.js';
import {Dialog} from './dialog.js';
import {DocsLink} from './docs.js';
import {Name} from './text.js';

/** The API path that lists the known datacenters, starting with the agent's own. */
export const DATACENTERS = '/v1/catalog/datacenters';

/** The entries of the main navigation. `sections` are the first segments of their routes. */
export const NAVIGATION = [
    {label: 'Overview', href: '#/', shortcut: 'o', sections: ['']},
    {label: 'Services', href: '#/services', shortcut: 's', sections: ['services']},
    {label: 'Nodes', href: '#/nodes', shortcut: 'n', sections: ['nodes']},
    {label: 'Key/Value', href: '#/kv', shortcut: 'k', sections: ['kv', 'key']},
    {label: 'Sessions', href: '#/sessions', shortcut: 'l', sections: ['sessions']},
    {label: 'HAProxy', href: '#/haproxy', shortcut: 'h', sections: ['haproxy']},
    {label: 'Cluster', href: '#/cluster', shortcut: 'c', sections: ['cluster']},
    {label: 'ACLs', href: '#/acls', shortcut: 'a', sections: ['acls']},
];

/** The logo is the same image as the favicon. */
export const Logo = () =>
    html`<img class="logo" alt="" src=${document.querySelector('link[rel=icon]').href}/>`;

export const Layout = ({route, criticalCount, showsSummary, children}) => html`
    <header>
        <a class="brand" href="#/"><${Logo}/>registry</a>
        <${DatacenterPicker}/>
        <${Navigation} section=${route.section} criticalCount=${criticalCount}/>
        <input id="search" type="search" aria-label="Search" placeholder="Search"
            value=${route.search} onInput=${event => setSearch(event.target.value)}/>
        <${Identity}/>
    </header>
    <main class=${isStale() ? 'stale' : null}>
        <${StaleDataBanner} showsSummary=${showsSummary}/>
        ${remoteDatacenter && html`
            <div class="notice info">
                Datacenter <${Name} text=${remoteDatacenter}/> is read-only here. To make changes,
                open the web UI of one of its agents.
            </div>`}
        ${children}
        <${HealthAnnouncement}/>
    </main>
    <footer>
        <${ConnectionState}/>
        <span>Agent <${Name} text=${config.node}/></span>
        <${PhoneIdentity}/>
        <${Shortcuts}/>
        <${DocsLink}/>
    </footer>
    <${BlockedNavigation}/>`;

function DatacenterPicker() {
    // List the selected datacenter even if it is no longer known, so that the user can leave it.
    const datacenters = [...new Set([...(query(DATACENTERS).data ?? []), config.datacenter])];
    if (datacenters.length < 2) {
        return html`<span class="tag datacenter"><${Name} text=${config.datacenter}/></span>`;
    }
    const select = ({target}) => {
        selectDatacenter(target.value);
        // The user can cancel the navigation to keep unsaved changes.
        target.value = config.datacenter;
    };
    return html`
        <select class="datacenter" aria-label="Datacenter" value=${config.datacenter}
            onChange=${select}>
            ${datacenters.map(name => html`<option value=${name}>${name}</option>`)}
        </select>`;
}

const Navigation = ({section, criticalCount}) => html`
    <nav class="tabs" aria-label="Main">
        ${NAVIGATION.map(({label, href, sections}) => html`
            <a href=${href} aria-current=${sections.includes(section) ? 'page' : null}>
                ${label}
                ${href === '#/' && criticalCount > 0 && html`
                    <span class="counter">
                        ${criticalCount}<span class="visually-hidden"> critical</span>
                    </span>`}
            </a>`)}
    </nav>`;

function Identity() {
    if (!isSignedIn()) {
        return areAclsEnabled() && html`<a class="button identity" href="#/sign-in">Sign in</a>`;
    }
    const token = currentToken();
    return html`
        <div class="identity">
            ${token && html`
                <a href="#/sign-in" title="Accessor ID ${token.AccessorID}">
                    <span class="visually-hidden">Signed in as </span>
                    <${Name} text=${tokenName(token)}/>
                </a>`}
            <${SignOut}/>
        </div>`;
}

function SignOut() {
    const [open, setOpen] = useState(false);
    const confirm = () => {
        setOpen(false);
        signOut();
    };
    return html`
        <button type="button" onClick=${() => setOpen(true)}>Sign out</button>
        ${open && html`
            <${Question} title="Sign out?" cancel="Cancel" confirm="Sign out"
                onCancel=${() => setOpen(false)} onConfirm=${confirm}>
                This signs out all of your tabs, and discards their unsaved changes.
            <//>`}`;
}

const PhoneIdentity = () => currentToken() && html`
    <span class="phone-only">Signed in as <${Name} text=${tokenName(currentToken())}/></span>`;

const HealthAnnouncement = () =>
    html`<p class="visually-hidden" role="status">${sanitize(healthSummary()?.Message)}</p>`;

const STALE_DATA_CAUSES = ['no_leader', 'summary_unavailable'];

const sentence = text => text.endsWith('.') ? `${text} ` : `${text}. `;

/** Warns that the data is stale. `showsSummary` is true if the page already shows the cause. */
function StaleDataBanner({showsSummary}) {
    const error = staleDataError();
    let text;
    if (hasNoLeader()) {
        const {Message, Problems, Totals} = healthSummary();
        const {Detail, Since, Advice = []} =
            Problems.find(problem => STALE_DATA_CAUSES.includes(problem.Kind)) ?? {};
        const steps = Advice.map(({Text, Command}) => Command ? `${Text}: ${Command}` : Text);
        const parts = showsSummary ? [] : [Message, Detail, ...steps];
        const cause = parts.filter(Boolean).map(sentence).join('');
        const since = lastLeaderContact() || Since;
        const time = isKnownTime(since) ? `, from ${formatTime(since)}` : '';
        const showsState = hasPageData() || (showsSummary && Totals);
        text = showsState ? `${cause}Showing the last known state${time}.` : cause;
    } else if (error) {
        text = `This page has not been updated since ${formatTime(error.since)}: ${error.message}`;
    } else if (isPaused()) {
        text = `Live updates are paused. Showing the state from ${formatTime(displayedTime())}.`;
    }
    return text
        ? html`<div class="notice warning" role="alert">${sanitize(text)}</div>`
        : null;
}

function ConnectionState() {
    let state = isStale() ? 'Stale' : 'Live';
    if (isPaused()) {
        state = 'Paused';
    }
    return html`
        <span class="connection ${isStale() ? 'warning' : 'passing'}">${state}</span>
        <button type="button" class="plain" onClick=${togglePause}>
            ${isPaused() ? 'Resume updates' : 'Pause updates'}
        </button>`;
}

const SHORTCUTS = [
    [['/'], 'Search'],
    [['j'], 'Next row'],
    [['k'], 'Previous row'],
    [['Enter'], 'Open the row'],
    [['Esc'], 'Leave a field, or go back'],
    [['?'], 'Show this dialog'],
    ...NAVIGATION.map(({label, shortcut}) => [['g', shortcut], label]),
];

function Shortcuts() {
    const [open, setOpen] = useState(false);
    const close = () => setOpen(false);
    return html`
        <button type="button" id="show-shortcuts" class="plain" onClick=${() => setOpen(true)}>
            Keyboard shortcuts
        </button>
        ${open && html`
            <${Dialog} title="Keyboard shortcuts" onClose=${close}>
                <div class="stack">
                    <dl class="shortcuts">
                        ${SHORTCUTS.map(([keys, action]) => html`
                            <div>
                                <dt>${keys.map(key => html`<kbd>${key}</kbd> `)}</dt>
                                <dd>${action}</dd>
                            </div>`)}
                    </dl>
                    <p>
                        A search can combine words, <code>-word</code>, <code>is:critical</code>,
                        ${' '}<code>tag:blue</code> and <code>node:web1</code>.
                    </p>
                    <div class="actions"><button type="button" onClick=${close}>Close</button></div>
                </div>
            <//>`}`;
}

/** A dialog that asks before something is lost. Without `confirm`, the user can only cancel. */
const Question = ({title, cancel, confirm, onCancel, onConfirm, children}) => html`
    <${Dialog} title=${title} onClose=${onCancel}>
        <div class="stack">
            <p>${children}</p>
            <div class="actions">
                <button type="button" onClick=${onCancel}>${cancel}</button>
                ${confirm && html`
                    <button type="button" class="primary destructive" onClick=${onConfirm}>
                        ${confirm}
                    </button>`}
            </div>
        </div>
    <//>`;

const OBSTACLES = {
    change: {
        title: 'Waiting for the agent',
        text: 'The next page opens when your change has succeeded.',
        cancel: 'Stay on this page',
    },
    secret: {
        title: 'Leave this page?',
        text: 'The web UI does not show the secret again.',
        cancel: 'Stay on this page',
        confirm: 'Leave',
    },
    draft: {
        title: 'Discard unsaved changes?',
        text: 'Your changes will be lost if you leave this page.',
        cancel: 'Keep editing',
        confirm: 'Discard changes',
    },
};

function BlockedNavigation() {
    const question = OBSTACLES[navigationObstacle()];
    return question && html`
        <${Question} ...${question} onCancel=${cancelNavigation} onConfirm=${confirmNavigation}>
            ${question.text}
        <//>`;
}
