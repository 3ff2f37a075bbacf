// Creates, edits and deletes one ACL token, policy or role.
import {useLayoutEffect, useState} from '../vendor/preact.js';
import {
    aclHref,
    aclKind,
    aclPath,
    ANONYMOUS_TOKEN_ID,
    appliedFields,
    CREATE,
    createObject,
    grantsTo,
    mergeDraft,
    POLICY,
    randomId,
    ROLE,
    saveDraft,
    TOKEN,
} from '../lib/acl.js';
import {request} from '../lib/api.js';
import {config} from '../lib/config.js';
import {baselineAt, discardDraft, draftAt, setBaseline, setDraft} from '../lib/draft.js';
import {capitalize, formatTime, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {currentToken} from '../lib/identity.js';
import {usePermission} from '../lib/permissions.js';
import {isReplacingText} from '../lib/replacement.js';
import {cancelNavigation, navigate, useSecretGuard} from '../lib/router.js';
import {query, refresh} from '../lib/store.js';
import {PolicyFields, RoleFields, TEMPLATES, TokenFields} from '../components/acl-fields.js';
import {Grants} from '../components/acl-grants.js';
import {Users} from '../components/acl-users.js';
import {Action} from '../components/action.js';
import {ChangedText, Conflict} from '../components/conflict.js';
import {Copyable} from '../components/copy.js';
import {ErrorNotice, Notice, PageHeader, Pending, Properties} from '../components/page.js';
import {Form, SubmitButton, useSubmission} from '../components/submission.js';
import {Name} from '../components/text.js';

const FIELDS = new Map([[TOKEN, TokenFields], [POLICY, PolicyFields], [ROLE, RoleFields]]);

const DELETION_EFFECTS = new Map([
    [TOKEN, 'Requests with this token are denied immediately.'],
    [POLICY, html`Its users lose the permissions that it grants. Any <code>deny</code> rules in it
        ${' '}end too, which can give them more access.`],
    [ROLE, html`Its users lose the permissions that it grants. Any <code>deny</code> rules in its
        ${' '}policies end for them too, which can give them more access.`],
]);

const NO_DRAFT = {edits: {}, base: {}};

export const aclEditorPage = {
    title: ({params: [plural, id]}) =>
        `${id === CREATE ? 'Create' : 'Edit'} ${aclKind(plural).singular}`,
    polls: ({params: [plural, id]}) => [
        ...(id === CREATE ? [] : [aclPath(aclKind(plural), id)]),
        POLICY.listPath,
        ROLE.listPath,
        TEMPLATES,
    ],
    View: ({path, params: [plural, id]}) => id === CREATE
        ? html`<${CreatePage} path=${path} kind=${aclKind(plural)}/>`
        : html`<${EditPage} path=${path} kind=${aclKind(plural)} id=${id}/>`,
};

/** Returns a list that has not loaded. Loaded lists prove that the token may see a draft. */
const missingList = () =>
    [POLICY, ROLE].map(kind => query(kind.listPath)).find(result => !result.data);

const isUsedByOwnToken = (kind, id) => currentToken()
    && grantsTo(currentToken(), kind, id, query(ROLE.listPath).data ?? []);

const pick = (object, fields) => Object.fromEntries(fields.map(field => [field, object[field]]));

/** Applies the page's draft to the stored object, and discards a draft that changes nothing. */
function useDraft(path, stored, accessorId) {
    const draft = draftAt(path) ?? NO_DRAFT;
    const lists = {Policies: query(POLICY.listPath).data, Roles: query(ROLE.listPath).data};
    const {merged, edited, conflicts} = mergeDraft(stored, draft, lists);
    const advanceBaseline = fields => setBaseline(path, {...baselineAt(path, stored), ...fields});
    useLayoutEffect(() => {
        advanceBaseline(pick(stored, appliedFields(stored, draft)));
        if (edited.length === 0 && draftAt(path) === draft) {
            discardDraft();
        }
    });
    const onlyEdited = object => pick(object, edited);
    const update = fields => setDraft(path, {
        edits: {...onlyEdited(draft.edits), ...fields},
        base: {...stored, ...onlyEdited(draft.base)},
        replaced: {
            ...pick(draft.replaced, edited.filter(field => field in (draft.replaced ?? {}))),
            ...(isReplacingText() && pick(baselineAt(path, stored), Object.keys(fields))),
        },
        accessorId,
    });
    const keep = () => {
        advanceBaseline(pick(stored, conflicts));
        setDraft(path, {edits: onlyEdited(draft.edits), base: stored});
    };
    return {draft, stored, merged, edited, conflicts, update, keep, advanceBaseline};
}

const Header = ({kind, title, children}) => html`
    <${PageHeader} title=${title} docs="reference/acl.md" breadcrumbs=${[
        html`<a href="#/acls">Access control</a>`,
        html`<a href=${aclHref(kind)}>${capitalize(kind.plural)}</a>`,
    ]}>${children}<//>`;

/** Keeps Enter in a filter, checkbox or other field from saving permissions. */
function preventImplicitSubmission(event) {
    if (event.key === 'Enter' && event.target.matches('input')) {
        event.preventDefault();
    }
}

/** The form for a token, policy or role. The children are the notices and buttons. */
function ObjectForm({kind, id, editor: {stored, merged, update}, submission, readOnly, children}) {
    return html`
        <${Form} class="form card stack" submission=${submission}>
            <fieldset class="stack" disabled=${readOnly || submission.busy}
                onKeyDown=${preventImplicitSubmission}>
                <${FIELDS.get(kind)} draft=${merged} stored=${stored} update=${update}
                    isNew=${!id} isBuiltIn=${kind.builtInIds.includes(id)}/>
            </fieldset>
            ${children}
        <//>`;
}

function CreatePage({path, kind}) {
    const [createdToken, setCreatedToken] = useState();
    const [accessorId] = useState(() => draftAt(path)?.accessorId ?? randomId());
    const submission = useSubmission(async () => {
        const created = await createObject(kind, draftAt(path) ?? {...NO_DRAFT, accessorId});
        if (kind === TOKEN) {
            cancelNavigation();
            setCreatedToken(created);
        } else {
            navigate(aclHref(kind));
        }
    });
    if (createdToken) {
        return html`<${NewSecret} token=${createdToken}/>`;
    }
    return html`
        <${Header} kind=${kind} title="Create ${kind.singular}"/>
        ${missingList()
            ? html`<${Pending} result=${missingList()}/>`
            : html`
                <${CreateForm} path=${path} kind=${kind} accessorId=${accessorId}
                    submission=${submission}/>`}`;
}

function CreateForm({path, kind, accessorId, submission}) {
    const isDenied = usePermission('acl', 'write') === false;
    const readOnly = isDenied || config.readOnly;
    return html`
        ${isDenied && html`
            <${Notice} status="warning">
                To create a ${kind.singular}, your token needs <code>acl = "write"</code>.
            <//>`}
        <${ObjectForm} kind=${kind} editor=${useDraft(path, {}, accessorId)}
            submission=${submission} readOnly=${readOnly}>
            <${ErrorNotice} message=${submission.error}/>
            ${!readOnly && html`
                <div class="actions">
                    <${SubmitButton} submission=${submission}>Create ${kind.singular}<//>
                    ${!submission.busy && html`<a class="button" href=${aclHref(kind)}>Cancel</a>`}
                </div>`}
        <//>`;
}

function NewSecret({token}) {
    useSecretGuard();
    // Until the secret is shown, the draft lets a retry find the token.
    useLayoutEffect(discardDraft, []);
    return html`
        <${Header} kind=${TOKEN} title="Token created"/>
        ${token.isFromEarlierAttempt && html`
            <${Notice} status="warning">
                An earlier attempt had already created this token, so any later edits were not
                applied. Check its permissions and expiration time.
            <//>`}
        <${TokenProperties} token=${token} omitsId/>
        <div class="form card stack">
            <${Notice} status="warning" role="status">
                Copy the secret now. The web UI does not show it again.
            <//>
            <div class="field secret">
                <span class="field-label">Secret ID</span>
                <${Copyable} text=${token.SecretID} name="secret"/>
            </div>
            <div class="field">
                <span class="field-label">Accessor ID</span>
                <${Copyable} text=${token.AccessorID} name="accessor ID"/>
            </div>
            <div class="actions">
                <button type="button" class="primary" onClick=${() => navigate(aclHref(TOKEN))}>
                    Done
                </button>
            </div>
        </div>`;
}

function EditPage({path, kind, id}) {
    const result = query(aclPath(kind, id));
    // The API reports an unknown token or policy with status 403, and an unknown role with 404.
    const isMissing = result.data === null || result.error?.message === 'ACL not found';
    const stored = isMissing ? draftAt(path)?.base : result.data;
    if (stored && !missingList()) {
        return html`
            <${EditForm} path=${path} kind=${kind} stored=${stored} isDeleted=${isMissing}
                loadError=${!isMissing && result.error}/>`;
    }
    return html`
        <${Header} kind=${kind} title=${capitalize(kind.singular)}/>
        ${isMissing && !missingList()
            ? html`<${ErrorNotice} message="This ${kind.singular} does not exist."/>`
            : html`<${Pending} result=${missingList() ?? result}/>`}`;
}

function EditForm({path, kind, stored, isDeleted, loadError}) {
    const id = kind.idOf(stored);
    const editor = useDraft(path, stored);
    const {draft, edited, conflicts} = editor;
    const isEdited = edited.length > 0;
    const [outcome, setOutcome] = useState('');
    const readOnly = usePermission('acl', 'write') === false || config.readOnly;
    const submission = useSubmission(async () => {
        setOutcome(isEdited ? '' : 'No changes to save');
        if (isEdited) {
            await saveDraft(kind, id, draft);
            editor.advanceBaseline(pick(draft.edits, edited));
            await refresh();
            if (draftAt(path) === draft) {
                discardDraft();
            }
            setOutcome('Saved');
        }
    });
    const keep = () => {
        submission.clearError();
        editor.keep();
    };
    const hasConflict = conflicts.length > 0 && !submission.busy;
    const canSave = !readOnly && !isDeleted;
    const canDelete =
        canSave && !kind.builtInIds.includes(id) && id !== currentToken()?.AccessorID;
    const isAnonymous = kind === TOKEN && id === ANONYMOUS_TOKEN_ID;
    const changesPermissions = edited.some(field => !['Name', 'Description'].includes(field));
    return html`
        <${Header} kind=${kind} title=${kind.nameOf(stored)}>
            ${canDelete && html`<${DeleteAction} kind=${kind} object=${stored}/>`}
        <//>
        ${isDeleted && html`
            <${ErrorNotice}
                message="This ${kind.singular} was deleted, so your changes cannot be saved."/>`}
        ${loadError && html`
            <${Notice} status="warning">
                This ${kind.singular} may be out of date: ${sanitize(loadError.message)}
            <//>`}
        ${isAnonymous && html`
            <${Notice} status="warning">
                This token applies to every request without a token. Any client that can reach an
                agent has its permissions.
            <//>`}
        ${kind === TOKEN && html`<${TokenProperties} token=${stored}/>`}
        ${kind === ROLE && html`<${Properties} entries=${[permissionsEntry(stored)]}/>`}
        <${ObjectForm} kind=${kind} id=${id} editor=${editor} submission=${submission}
            readOnly=${readOnly}>
            ${changesPermissions && isUsedByOwnToken(kind, id) && html`
                <${Notice} status="warning">
                    This changes the permissions of your own token, and can lock you out.
                <//>`}
            ${changesPermissions && isAnonymous && html`
                <${Notice} status="warning">
                    This changes the permissions of every request without a token.
                <//>`}
            ${hasConflict
                ? html`
                    <${Conflict} change="changed the same fields" onDiscard=${discardDraft}
                        onKeep=${keep}>
                        ${conflicts.map(field => html`
                            <${ChangedText} label=${field} after=${display(stored[field])}
                                before=${display({...draft.base, ...draft.replaced}[field])}/>`)}
                    <//>`
                : html`<${ErrorNotice} message=${isEdited && submission.error}/>`}
            ${canSave && html`
                <div class="actions">
                    <${SubmitButton} submission=${submission} disabled=${hasConflict}>Save<//>
                    <span class="muted" role="status">
                        ${isEdited ? 'Unsaved changes' : outcome}
                    </span>
                </div>`}
        <//>`;
}

const display = value => typeof value === 'string' ? value : JSON.stringify(value ?? []);

const permissionsEntry = holder =>
    ['Permissions', html`<${Grants} holder=${holder} roles=${query(ROLE.listPath).data}/>`];

const TokenProperties = ({token, omitsId}) => html`
    <${Properties} entries=${[
        permissionsEntry(token),
        ['Accessor ID', !omitsId && token.AccessorID],
        ['Scope', token.Local ? 'Local' : 'Global'],
        ['Created', formatTime(token.CreateTime)],
        ['Expires', token.ExpirationTime ? formatTime(token.ExpirationTime) : 'Never'],
        ['Auth method', token.AuthMethod],
    ]}/>`;

function DeleteAction({kind, object}) {
    const id = kind.idOf(object);
    const run = async () => {
        await request('DELETE', aclPath(kind, id));
        navigate(aclHref(kind));
    };
    return html`
        <${Action} label="Delete ${kind.singular}" destructive run=${run}
            liveDetails=${() => kind !== TOKEN && html`<${Users} kind=${kind} id=${id}/>`}
            command=${() => `registry acl ${kind.singular} delete -id ${id}`}>
            Permanently deletes <b><${Name} text=${kind.nameOf(object)}/></b>.${' '}
            ${DELETION_EFFECTS.get(kind)}
            ${isUsedByOwnToken(kind, id) && ' Your own token uses it, so this can lock you out.'}
        <//>`;
}
