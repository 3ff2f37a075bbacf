// The editor for one key. It writes with check-and-set, so it never overwrites an unseen value.
import {useEffect, useState} from '../vendor/preact.js';
import {request, url} from '../lib/api.js';
import {config} from '../lib/config.js';
import {decodeBase64, decodeUtf8, encodeBase64, withLineEndingsOf} from '../lib/encoding.js';
import {isPastable, plural, sanitize, shellQuote} from '../lib/format.js';
import {html} from '../lib/html.js';
import {kvCommand, kvTransaction} from '../lib/kv.js';
import {navigate, prefixHref, useUnsavedChanges} from '../lib/router.js';
import {query} from '../lib/store.js';
import {Action} from '../components/action.js';
import {CommandField} from '../components/copy.js';
import {CodeInput, Field, useSubmit} from '../components/form.js';
import {ErrorNotice, Notice, PageHeader, Pending} from '../components/page.js';
import {Name} from '../components/text.js';
import {kvBreadcrumbs, parentPrefix} from './kv-list.js';

const MAX_HEX_DUMP_BYTES = 4_096;

/** The longest value to include in the suggested command. A longer value appears as @FILE. */
const MAX_INLINE_VALUE_LENGTH = 60;

const keyPath = key => url`/v1/kv/${key}`;

export const kvEditorPage = {
    title: ({params: [key]}) => key,
    watches: ({params: [key]}) => [keyPath(key)],
    View: Key,
};

function Key({params: [key]}) {
    const result = query(keyPath(key));
    const pair = result.data?.[0];
    const bytes = decodeBase64(pair?.Value);
    const text = decodeUtf8(bytes);
    const parent = parentPrefix(key);
    let content = html`<${Editor} name=${key} pair=${pair} stored=${text} size=${bytes.length}/>`;
    if (result.data === undefined) {
        content = html`<${Pending} result=${result}/>`;
    } else if (text === null) {
        content = html`<${HexDump} bytes=${bytes}/>`;
    }
    return html`
        <${PageHeader} title=${key.slice(parent.length)} breadcrumbs=${kvBreadcrumbs(parent)}>
            ${pair && html`<${DeleteKeyAction} name=${key} index=${pair.ModifyIndex}/>`}
        <//>
        ${content}`;
}

function HexDump({bytes}) {
    const hex = (number, digits) => number.toString(16).padStart(digits, '0');
    const lines = [];
    for (let offset = 0; offset < Math.min(bytes.length, MAX_HEX_DUMP_BYTES); offset += 16) {
        const row = Array.from(bytes.slice(offset, offset + 16), byte => hex(byte, 2));
        lines.push(`${hex(offset, 4)}  ${row.join(' ')}`);
    }
    return html`
        <p class="subtitle">Binary value of ${plural(bytes.length, 'byte')}</p>
        <pre class="card" tabindex="0">${lines.join('\n')}</pre>`;
}

/** Returns a key's flags as a string. JSON.parse would round large values, such as a lock's. */
async function fetchExactFlags(key) {
    const response = await request('GET', keyPath(key));
    return /"Flags":\s*(\d+)/.exec(await response.text())[1];
}

/**
 * The editor for a key's value. `pair` is undefined if the key does not exist. `stored` is the
 * stored value as text.
 */
function Editor({name, pair, stored, size}) {
    const index = pair?.ModifyIndex ?? 0;
    // The stored value on which the edited text is based.
    const [base, setBase] = useState({text: stored, index});
    const [text, setText] = useState(stored);
    const rebase = newText => {
        setText(newText);
        setBase({text: stored, index});
    };
    const isEdited = text !== base.text && text !== stored;
    const hasConflict = isEdited && index !== base.index && stored !== base.text;
    useEffect(() => {
        // Rebase on a new stored value, such as this editor's own write, unless edits conflict.
        if (index !== base.index && !hasConflict) {
            rebase(isEdited ? text : stored);
        }
    });
    useUnsavedChanges(isEdited);
    const {submit, error} = useSubmit(async () => {
        const Flags = pair?.Flags ? await fetchExactFlags(name) : '0';
        const Value = encodeBase64(text);
        await kvTransaction({Verb: 'cas', Key: name, Index: base.index, Flags, Value});
        setBase({...base, text});
    });
    const value = text.length > MAX_INLINE_VALUE_LENGTH || /^[-@]/.test(text) || !isPastable(text)
        ? '@FILE'
        : shellQuote(text);
    // A write without -flags would reset the flags. JSON.parse has rounded a very large value.
    const flags = pair?.Flags > Number.MAX_SAFE_INTEGER ? 'FLAGS' : pair?.Flags;
    const options = `-cas -modify-index=${base.index}${flags ? ` -flags=${flags}` : ''}`;
    return html`
        <form class="form card stack" onSubmit=${submit}>
            <${Field} label="Value"
                hint=${html`<${Details} pair=${pair} size=${size} text=${text}/>`}>
                <${CodeInput} readonly=${config.readOnly} value=${text}
                    onChange=${next => setText(withLineEndingsOf(stored, next))}/>
            <//>
            ${hasConflict
                ? html`<${Conflict} stored=${pair && stored} onDiscard=${() => rebase(stored)}
                    onKeep=${() => rebase(text)}/>`
                : html`<${ErrorNotice} message=${(isEdited || !pair) && error}/>`}
            ${!config.readOnly && html`
                <div class="actions">
                    <button class="primary"
                        disabled=${hasConflict || (pair && !isEdited)}>Save</button>
                    ${isEdited && html`<span class="muted">Unsaved changes</span>`}
                </div>
                <${CommandField} command=${kvCommand(`put ${options}`, name, value)}/>`}
        </form>`;
}

function describeJson(text) {
    if (!/^\s*[[{]/.test(text)) {
        return '';
    }
    try {
        JSON.parse(text);
        return 'valid JSON';
    } catch (error) {
        return `invalid JSON: ${error.message}`;
    }
}

function Details({pair, size, text}) {
    const details = [
        pair ? plural(size, 'byte') : 'This key does not exist yet',
        pair?.Flags > 0 && `flags ${pair.Flags}`,
        describeJson(text),
    ];
    return html`
        ${details.filter(Boolean).join(' · ')}
        ${pair?.Session && html`
            ${' · '}locked by${' '}
            <a href=${url`#/sessions?q=${pair.Session}`}>session ${pair.Session}</a>`}`;
}

/**
 * Warns that another client changed the key during the edit. `stored` is the new value, or
 * undefined if the key was deleted.
 */
const Conflict = ({stored, onDiscard, onKeep}) => html`
    <${Notice} status="warning" role="alert">
        <div class="stack">
            <p>
                Another client ${stored === undefined ? 'deleted' : 'changed'} this key while you
                were editing it. If you keep your changes, saving overwrites that change.
            </p>
            ${stored !== undefined && html`<pre tabindex="0">${sanitize(stored)}</pre>`}
            <div class="actions">
                <button type="button" onClick=${onDiscard}>Discard my changes</button>
                <button type="button" onClick=${onKeep}>Keep my changes</button>
            </div>
        </div>
    <//>`;

function DeleteKeyAction({name, index}) {
    const run = async () => {
        await kvTransaction({Verb: 'delete-cas', Key: name, Index: index});
        navigate(prefixHref(parentPrefix(name)));
    };
    return html`
        <${Action} label="Delete key" destructive run=${run}
            command=${() => kvCommand(`delete -cas -modify-index=${index}`, name)}>
            Permanently deletes the key <b><${Name} text=${name}/></b>.
        <//>`;
}
