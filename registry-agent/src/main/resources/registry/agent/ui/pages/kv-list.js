// The keys under a prefix.
import {useEffect, useState} from '../vendor/preact.js';
import {inBackground, request, url} from '../lib/api.js';
import {config} from '../lib/config.js';
import {nameList, plural} from '../lib/format.js';
import {html} from '../lib/html.js';
import {kvCommand, kvTransaction, readPrefix, whyNotAddressable} from '../lib/kv.js';
import {usePermission} from '../lib/permissions.js';
import {keyHref, navigate, prefixHref} from '../lib/router.js';
import {matches} from '../lib/search.js';
import {hasNoLeader, keysIndex, query} from '../lib/store.js';
import {Action} from '../components/action.js';
import {Field, TextInput} from '../components/form.js';
import {Empty, ListResult, PageHeader, Section} from '../components/page.js';
import {List} from '../components/table.js';
import {Link, Name} from '../components/text.js';

/** Returns the path that lists one level below a prefix, or all levels for a search. */
const keysPath = (prefix, recursive) =>
    url`/v1/kv/${prefix}?keys` + (recursive ? '' : '&separator=/');

/** Returns the prefix that contains a key or prefix. */
export const parentPrefix = key => key.replace(/[^/]*\/?$/, '');

/** Returns links to the KV root and to each level of a prefix. */
export function kvBreadcrumbs(prefix) {
    const segments = prefix.split('/').slice(0, -1);
    return [
        html`<a href="#/kv">Key/Value</a>`,
        ...segments.map((segment, depth) => html`
            <${Link} href=${prefixHref(`${segments.slice(0, depth + 1).join('/')}/`)}
                text=${segment || '(empty)'}/>`),
    ];
}

export const kvListPage = {
    title: ({params: [prefix]}) => prefix || 'Key/Value',
    watches: ({params: [prefix = ''], search}) => [keysPath(prefix, search)],
    View: KeyList,
};

function KeyList({params: [prefix = ''], search}) {
    const result = query(keysPath(prefix, search));
    const parent = parentPrefix(prefix);
    return html`
        <${PageHeader} title=${prefix.slice(parent.length) || 'Key/Value'}
            breadcrumbs=${prefix && kvBreadcrumbs(parent)}>
            ${prefix && result.data && html`<${DeletePrefixAction} prefix=${prefix}/>`}
        <//>
        ${!config.readOnly && html`<${NewKeyForm} prefix=${prefix}/>`}
        <${ListResult} result=${result} items="keys" resource="key" name=${prefix}
            empty=${prefix ? 'There are no keys with this prefix.' : 'The KV store is empty.'}>
            ${keys => html`<${Keys} prefix=${prefix} keys=${keys} search=${search}/>`}
        <//>`;
}

function Keys({prefix, keys, search}) {
    // A word that is only a part of the prefix must not match every key.
    const searchesPaths = search.toLowerCase().includes(prefix.toLowerCase());
    const matching = keys.filter(key =>
        matches(search, {text: searchesPaths ? key : labelOf(key, prefix), exact: `/${key}`}));
    return matching.length > 0
        ? html`<${List} items=${matching}>${key => keyRow(key, prefix)}<//>`
        : html`<${Empty}>No keys ${prefix && 'with this prefix '}match your search.<//>`;
}

const labelOf = (key, prefix) => key.slice(prefix.length) || key;

function keyRow(key, prefix) {
    const isPrefix = key.endsWith('/') && key !== prefix;
    return html`
        <li key=${key} class=${isPrefix ? 'key prefix' : 'key'}>
            <${Link} href=${isPrefix ? prefixHref(key) : keyHref(key)}
                text=${labelOf(key, prefix)} primary/>
        </li>`;
}

/** The key whose full path is the search, unless the page lists it under `listedPrefix`. */
export function MatchingKey({section, search, listedPrefix}) {
    // Like the CLI, ignore a leading slash.
    const name = search.trim().replace(/^\//, '');
    const mayBeKey = search.includes('/') || ['kv', 'key'].includes(section);
    const isListed = listedPrefix !== null && name.startsWith(listedPrefix);
    return name && mayBeKey && !isListed && !whyNotAddressable(name)
        && html`<${ExistingKey} key=${name} name=${name}/>`;
}

/** Reads the key only if the token may, because each keystroke would otherwise record a denial. */
function ExistingKey({name}) {
    const canRead = usePermission('key', 'read', name);
    const [exists, setExists] = useState(false);
    useEffect(() => {
        const controller = new AbortController();
        if (canRead) {
            const path = url`/v1/kv/${name}` + (hasNoLeader() ? '?stale' : '');
            request('GET', path, inBackground(controller.signal))
                .then(() => true, () => false)
                .then(result => controller.signal.aborted || setExists(result));
        }
        return () => controller.abort();
    }, [canRead, keysIndex(), hasNoLeader()]);
    return canRead && exists && html`
        <${Section} title="Matching key"><ul class="list card">${keyRow(name, '')}</ul><//>`;
}

function NewKeyForm({prefix}) {
    const [name, setName] = useState('');
    const key = prefix + name.replace(/^[\s/]+/, '').trimEnd();
    const problem = key === prefix
        ? name && 'Enter a name that has more than spaces and slashes.'
        : whyNotAddressable(key);
    const openEditor = event => {
        event.preventDefault();
        navigate(keyHref(key));
    };
    return html`
        <form class="field-row new-key" onSubmit=${openEditor}>
            <${Field} label="New key">
                <${TextInput} required value=${name} onChange=${setName} problem=${problem}
                    placeholder="name or path/to/name"/>
            <//>
            <button>Create or open…</button>
        </form>`;
}

function DeletePrefixAction({prefix}) {
    const run = async () => {
        await kvTransaction({Verb: 'delete-tree', Key: prefix});
        navigate(prefixHref(parentPrefix(prefix)));
    };
    return html`
        <${Action} label="Delete prefix" destructive confirmation=${prefix} run=${run}
            command=${() => kvCommand('delete -recurse', prefix)}
            liveDetails=${() => html`<${PrefixContents} prefix=${prefix}/>`}>
            Permanently deletes all keys with the prefix <b><${Name} text=${prefix}/></b>.
        <//>`;
}

function PrefixContents({prefix}) {
    const [contents, setContents] = useState({index: -1, text: 'Listing its keys…'});
    useEffect(() => {
        const index = keysIndex() ?? 0;
        Promise.all(['keys', 'keys&locked'].map(options => readPrefix(prefix, options)))
            .then(describeContents, error => `Its keys could not be listed: ${error.message}`)
            .then(text => setContents(shown => shown.index > index ? shown : {index, text}));
    }, [prefix, keysIndex()]);
    return html` <${Name} text=${contents.text}/>`;
}

function describeContents([{items: keys, filtered}, {items: locked}]) {
    const names = keys.length > 0 ? `: ${nameList(keys)}` : '';
    return [
        `It currently contains ${plural(keys.length, 'key')}${names}.`,
        filtered && 'It may also contain keys that your token cannot read.',
        locked.length > 0 && `Sessions lose their locks on ${nameList(locked)}.`,
    ].filter(Boolean).join(' ');
}
