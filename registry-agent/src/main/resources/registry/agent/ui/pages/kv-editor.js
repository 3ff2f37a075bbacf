// The editor for one key. It writes with check-and-set, so it never overwrites an unseen value.
import {useLayoutEffect, useMemo, useState} from '../vendor/preact.js';
import {url} from '../lib/api.js';
import {config} from '../lib/config.js';
import {baselineAt, discardDraft, draftAt, setBaseline, setDraft} from '../lib/draft.js';
import {
    decodeBase64,
    decodeText,
    describeLineEndings,
    encodeBase64,
    whyNotEditable,
    withLineEndingsOf,
} from '../lib/encoding.js';
import {isPastable, plural, shellQuote} from '../lib/format.js';
import {html} from '../lib/html.js';
import {deleteKeyCommand, kvCommand, kvTransaction, whyNotAddressable} from '../lib/kv.js';
import {isReplacingText} from '../lib/replacement.js';
import {navigate, prefixHref} from '../lib/router.js';
import {query, refresh} from '../lib/store.js';
import {Action} from '../components/action.js';
import {ChangedText, Conflict} from '../components/conflict.js';
import {CommandField} from '../components/copy.js';
import {CodeInput, Field} from '../components/form.js';
import {StoredValue} from '../components/kv-value.js';
import {ErrorNotice, PageHeader, Pending} from '../components/page.js';
import {Form, SubmitButton, useSubmission} from '../components/submission.js';
import {Name} from '../components/text.js';
import {kvBreadcrumbs, parentPrefix} from './kv-list.js';

/** The longest value to include in the suggested command. A longer value appears as @FILE. */
const MAX_INLINE_VALUE_LENGTH = 60;

const keyPath = key => url`/v1/kv/${key}`;

export const kvEditorPage = {
    title: ({params: [key]}) => key,
    watches: ({params: [key]}) => [keyPath(key)],
    View: Key,
};

function Key({path, params: [key]}) {
    const result = query(keyPath(key));
    const pair = result.data?.[0];
    const stored = useMemo(() => {
        const bytes = decodeBase64(pair?.Value);
        return {pair, bytes, text: decodeText(bytes), value: pair ? pair.Value ?? '' : null};
    }, [pair]);
    const parent = parentPrefix(key);
    const baseline = result.data === undefined ? undefined : baselineAt(path, stored.value);
    let content = html`<${Editor} path=${path} name=${key} stored=${stored} baseline=${baseline}/>`;
    if (result.data === undefined) {
        content = html`<${Pending} result=${result}/>`;
    } else if (!draftAt(path) && whyReadOnly(stored)) {
        content = html`<${ReadOnlyValue} name=${key} stored=${stored}/>`;
    } else if (!draftAt(path) && !pair && whyNotAddressable(key)) {
        const message = `This key does not exist, and cannot be created. ${whyNotAddressable(key)}`;
        content = html`<${ErrorNotice} message=${message}/>`;
    }
    return html`
        <${PageHeader} title=${key.slice(parent.length)} breadcrumbs=${kvBreadcrumbs(parent)}>
            ${pair && html`<${DeleteKeyAction} name=${key} pair=${pair}/>`}
        <//>
        ${content}`;
}

const whyReadOnly = ({text}) =>
    text === null ? 'Read-only: the value is binary.' : whyNotEditable(text);

const ReadOnlyValue = ({name, stored}) => html`
    <div class="form card stack">
        <p>${whyReadOnly(stored)}</p>
        <${StoredValue} ...${stored}/>
        <span class="field-hint"><${Details} stored=${stored}/></span>
        ${!config.readOnly && html`
            <${CommandField} label="Replace the value with a file"
                command=${putCommand(name, '@FILE', stored.pair.ModifyIndex, stored.pair.Flags)}/>`}
    </div>`;

/**
 * @typedef {object} KeyDraft
 * @property {string} text
 * @property {string} original the stored text when the user started to edit
 * @property {Array<string|null>} replaces the values that saving may overwrite, in Base64: the one
 *     that the text is based on, and those that this editor has sent. Null is a missing key.
 */

/** The editor for a key's value. `stored.pair` is undefined if the key does not exist. */
function Editor({path, name, stored, baseline}) {
    const {pair} = stored;
    /** @type {KeyDraft} */
    const draft =
        draftAt(path) ?? {text: stored.text, original: stored.text, replaces: [stored.value]};
    const {text, original, replaces} = draft;
    const update = fields => setDraft(path, {...draft, ...fields});
    const isEdited = text !== stored.text;
    const hasConflict = isEdited && !replaces.includes(stored.value);
    const [Index, Flags] = [pair?.ModifyIndex ?? 0, pair?.Flags ?? '0'];
    const edit = next => update({
        text: withLineEndingsOf(original, next),
        replaces: isReplacingText() ? replaces.with(0, baseline) : replaces,
    });
    const [lastSent, setLastSent] = useState();
    const submission = useSubmission(async () => {
        const Value = encodeBase64(text);
        update({replaces: [...replaces, Value]});
        setLastSent(Value);
        await kvTransaction({Verb: 'cas', Key: name, Index, Flags, Value});
        await refresh();
        // If the user kept typing, a later return of the previous value is a conflict.
        if (draftAt(path) && !query(keyPath(name)).error) {
            setDraft(path, {...draftAt(path), replaces: [Value]});
            setBaseline(path, Value);
        }
    });
    useLayoutEffect(() => {
        // The user's own text has arrived, sent by this editor or by the suggested command.
        if (draftAt(path) && (!isEdited || replaces.indexOf(stored.value) > 0)) {
            setBaseline(path, stored.value);
        }
    }, [stored.value]);
    useLayoutEffect(() => {
        if (draftAt(path) !== draft) {
            return;
        }
        const storedIndex = replaces.indexOf(stored.value);
        if (!isEdited && !submission.busy) {
            discardDraft();
        } else if (storedIndex > 0) {
            // A save has taken effect, even if its response is lost. Earlier values are obsolete.
            update({replaces: replaces.slice(storedIndex)});
        }
    });
    const keep = () => {
        submission.clearError();
        update({replaces: [stored.value]});
        setBaseline(path, stored.value);
    };
    const isSaved = !draftAt(path) && stored.value === lastSent;
    return html`
        <${Form} class="form card stack" submission=${submission}>
            <${Field} label="Value"
                hint=${html`${isSaved && 'Saved · '}<${Details} stored=${stored} text=${text}/>`}>
                <${CodeInput} readonly=${config.readOnly} value=${text} onChange=${edit}/>
            <//>
            ${!hasConflict && stored.value !== baseline && html`
                <div class="notice info pinned" role="status">
                    This key was ${pair ? 'changed' : 'deleted'} after you opened it.
                </div>`}
            ${hasConflict
                ? html`
                    <${Conflict} change="${pair ? 'changed' : 'deleted'} this key"
                        onDiscard=${discardDraft} onKeep=${keep}>
                        ${pair && html`<${OtherValue} stored=${stored} seen=${replaces[0]}/>`}
                    <//>`
                : html`<${ErrorNotice} message=${(isEdited || !pair) && submission.error}/>`}
            ${!config.readOnly && html`
                <div class="actions">
                    <${SubmitButton} submission=${submission}
                        disabled=${hasConflict || (pair && !isEdited)}>Save<//>
                    ${isEdited && html`<span class="muted">Unsaved changes</span>`}
                </div>
                ${!hasConflict && html`
                    <${CommandField} command=${putCommand(name, text, Index, Flags)}/>`}`}
        <//>`;
}

function putCommand(name, text, index, flags) {
    const value = text.length > MAX_INLINE_VALUE_LENGTH || /^[-@]/.test(text) || !isPastable(text)
        ? '@FILE'
        : shellQuote(text);
    // A write without -flags would reset the flags.
    const options = `-cas -modify-index=${index}${flags === '0' ? '' : ` -flags=${flags}`}`;
    return kvCommand(`put ${options}`, name, value);
}

/** Another client's value. `seen` is the value that it has replaced, in Base64. */
const OtherValue = ({stored, seen}) => stored.text === null
    ? html`<${StoredValue} ...${stored}/>`
    : html`<${ChangedText} before=${decodeText(decodeBase64(seen)) ?? ''} after=${stored.text}/>`;

/** Matches the start of a JSON object or array, but not of an INI file or a template. */
const JSON_START = /^[ \t\r\n]*(\{(?![{%])|\[(?![A-Za-z][^\]\n,]*\]))/;

function describeJson(text) {
    if (!JSON_START.test(text)) {
        return '';
    }
    try {
        JSON.parse(text);
        return 'valid JSON';
    } catch (error) {
        return `invalid JSON: ${error.message}`;
    }
}

function Details({stored: {pair, bytes, text: storedText}, text = null}) {
    const isEdited = text !== null && text !== storedText;
    const details = [
        pair ? plural(bytes.length, 'byte') : 'This key does not exist yet',
        isEdited && `${plural(new TextEncoder().encode(text).length, 'byte')} after saving`,
        text && describeLineEndings(text),
        pair?.Flags > 0 && `flags ${pair.Flags}`,
        text && describeJson(text),
    ];
    return html`
        ${details.filter(Boolean).join(' · ')}
        ${pair?.Session && html`
            ${' · '}locked by${' '}
            <a href=${url`#/sessions?q=${pair.Session}`}>session ${pair.Session}</a>`}`;
}

function DeleteKeyAction({name, pair: {ModifyIndex, Session}}) {
    const run = async () => {
        await kvTransaction({Verb: 'delete-cas', Key: name, Index: ModifyIndex});
        navigate(prefixHref(parentPrefix(name)));
    };
    return html`
        <${Action} label="Delete key" destructive run=${run}
            command=${() => deleteKeyCommand(name, ModifyIndex)}>
            Permanently deletes the key <b><${Name} text=${name}/></b>.
            ${Session && ` The key is locked by session ${Session}, which loses the lock.`}
        <//>`;
}
