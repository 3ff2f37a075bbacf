// Keys and values: folders, and an editor that never overwrites what somebody else has written.
import {html, useEffect, useState} from './preact.js';
import {at, read, send} from './live.js';
import {clean, matches, named, quoted} from './text.js';
import {Action, agent, Link, Missing, Name, Rows} from './parts.js';

/** Below a folder, or all keys below it that a search may want. */
const listing = (folder, search) => at`/v1/kv/${folder}?keys` + (search ? '' : '&separator=/');

const pairOf = key => at`/v1/kv/${key}`;

/** The folders above a key, each a link. */
function Path({of}) {
    const parts = of.split('/');
    const folder = depth => parts.slice(0, depth + 1).join('/') + '/';
    return html`<p class="path"><a href="#/kv">Key/Value</a>
        ${parts.slice(0, -1).map((part, depth) => html` / <${Link} to=${at`#/kv/${folder(depth)}`} of=${part}/>`)}</p>`;
}

export const folder = {
    title: (folder = '') => folder || 'Key/Value',
    reads: (folder = '', search) => [listing(folder, search)],
    View({search, args: [folder = '']}) {
        const [name, setName] = useState('');
        const keys = read(listing(folder, search));
        const above = folder.replace(/[^/]*\/$/, '');
        const open = event => {
            event.preventDefault();
            location.hash = at`#/key/${folder + name}`;
        };
        return html`${folder && html`<${Path} of=${above}/>`}
            <h1 tabindex="-1">${folder ? html`<${Name} of=${folder.slice(above.length)}/>` : 'Key/Value'}</h1>
            ${keys ? html`<${Rows} as="ul" of=${keys.filter(key => matches(search, key))} row=${key => html`<li key=${key} class="key">
                <${Link} to=${key.endsWith('/') && key !== folder ? at`#/kv/${key}` : at`#/key/${key}`} of=${key.slice(folder.length) || key} go/>
            </li>`}/>` : html`<${Missing} body=${keys} what="There are no keys here."/>`}
            ${!agent.readOnly && html`<form class="new" onSubmit=${open}>
                <label>New key <span class="code">${clean(folder)}</span>
                    <input required value=${name} onInput=${event => setName(event.target.value)}/></label>
                <button>Create…</button>
            </form>`}`;
    },
};

/** The text of a value, null when it is no UTF-8. */
function textOf(bytes) {
    try {
        return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes);
    } catch {
        return null;
    }
}

/** The first 4096 bytes in lines of 16, each with its position. */
function hex(bytes) {
    const digits = (number, width) => number.toString(16).padStart(width, '0');
    const lines = [];
    for (let at = 0; at < Math.min(bytes.length, 4096); at += 16) {
        lines.push(`${digits(at, 4)}  ${Array.from(bytes.slice(at, at + 16), byte => digits(byte, 2)).join(' ')}`);
    }
    return lines.join('\n');
}

/** What a key and its value become, if nobody has changed them since. Not by the key's path: browsers and agents shorten that of "a//b". */
async function change(done, step) {
    try {
        // Flags are passed as a string of digits, but the API expects a number.
        await send('PUT', '/v1/txn', {body: JSON.stringify([{KV: step}]).replace(/"Flags":"(\d+)"/, '"Flags":$1')});
    } catch (error) {
        throw error.status === 409 ? new Error(`Not ${done}: the value has changed meanwhile.`) : error;
    }
}

/** Returns a key's flags as a string. JSON.parse would round values above 2^53, such as the flags of a lock. */
async function exactFlags(key) {
    const body = await (await send('GET', pairOf(key))).text();
    return /"Flags":\s*(\d+)/.exec(body)[1];
}

/** Restores CRLF line endings, which a textarea converts to LF, if the original text has no others. */
const withLineEndingsOf = (original, text) => original.includes('\r\n') && !/(^|[^\r])\n/.test(original) ? text.replace(/\r?\n/g, '\r\n') : text;

const base64 = text => btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(''));

export const key = {
    title: key => key,
    reads: key => [pairOf(key)],
    View({args: [key]}) {
        const answer = read(pairOf(key));
        const pair = answer?.[0];
        return html`<${Path} of=${key}/><h1 tabindex="-1"><${Name} of=${key.split('/').pop() || key}/></h1>
            ${answer === undefined ? html`<${Missing}/>` : html`<${Editor} key=${key} name=${key} pair=${pair}/>`}`;
    },
};

function Editor({name, pair}) {
    const bytes = Uint8Array.from(atob(pair?.Value ?? ''), character => character.charCodeAt(0));
    const stored = textOf(bytes);
    const index = pair?.ModifyIndex ?? 0;
    // What the text was made from: the stored text and its index.
    const [base, setBase] = useState({text: stored, index});
    const [text, setText] = useState(stored ?? '');
    const [fault, setFault] = useState('');
    const take = text => {
        setText(text);
        setBase({text: stored, index});
        setFault('');
    };
    const isNewer = index !== base.index;
    useEffect(() => {
        if (isNewer && (text === base.text || text === stored)) {
            take(stored);
        }
    });
    if (stored === null) {
        return html`<p class="facts">${bytes.length} bytes that are no text</p><pre tabindex="0">${hex(bytes)}</pre><${Delete} name=${name} index=${index}/>`;
    }
    const save = async event => {
        event.preventDefault();
        try {
            await change('saved', {Verb: 'cas', Key: name, Index: base.index, Flags: pair?.Flags ? await exactFlags(name) : 0, Value: base64(text)});
            setFault('');
        } catch (error) {
            setFault(error.message);
        }
    };
    const conflict = isNewer && text !== base.text && text !== stored;
    const facts = [pair ? `${bytes.length} bytes` : 'There is no such key yet', pair?.Flags > 0 && `flags ${pair.Flags}`, jsonFault(text)];
    const argument = text.length > 60 || text.includes('\n') ? '@FILE' : clean(quoted(text));
    return html`<form class="editor" onSubmit=${save}>
        <textarea aria-label="Value" spellcheck="false" readonly=${agent.readOnly} rows=${Math.min(30, Math.max(6, text.split('\n').length + 1))}
            value=${text} onInput=${event => setText(withLineEndingsOf(stored, event.target.value))}/>
        <p class="facts">${facts.filter(Boolean).join(' · ')}
            ${pair?.Session && html` · locked by <a href=${at`#/locks?q=${pair.Session}`}>session ${pair.Session}</a>`}</p>
        ${conflict && html`<section class="fault" role="alert">
            <p>Somebody else has ${pair ? 'written another value' : 'deleted the key'} since you began:</p>
            <pre tabindex="0">${clean(stored)}</pre>
            <div class="actions">
                <button type="button" onClick=${() => take(stored)}>Take this one</button>
                <button type="button" onClick=${() => take(text)}>Keep mine, to save it over this one</button>
            </div>
        </section>`}
        ${fault && !conflict && html`<p class="fault" role="alert">${clean(fault)}</p>`}
        ${!agent.readOnly && html`<div class="actions"><button class="do" disabled=${pair && text === stored || conflict}>Save</button>
            ${pair && html`<${Delete} name=${name} index=${index}/>`}</div>
            <pre class="command" aria-label="The same on the command line">
                ${`registry kv put -cas -modify-index=${base.index} ${named(clean(name))} ${argument}`}</pre>`}
    </form>`;
}

function jsonFault(text) {
    try {
        return /^\s*[[{]/.test(text) && JSON.parse(text) && 'JSON';
    } catch (error) {
        return `not valid as JSON: ${error.message}`;
    }
}

const Delete = ({name, index}) => html`<${Action} label="Delete" command=${() => `registry kv delete -cas -modify-index=${index} ${named(name)}`}
    run=${() => change('deleted', {Verb: 'delete-cas', Key: name, Index: index})}>The key <b><${Name} of=${name}/></b> and its value are deleted.</${Action}>`;
