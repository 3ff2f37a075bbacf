// Creates, edits and deletes one ACL token, policy or role.
import {useState} from '../vendor/preact.js';
import {
    aclHref,
    aclKind,
    aclPath,
    ConflictError,
    CREATE,
    editedFields,
    POLICY,
    ROLE,
    saveEdits,
    TOKEN,
    withEdits,
} from '../lib/acl.js';
import {putJson, request} from '../lib/api.js';
import {config} from '../lib/config.js';
import {capitalize, formatTime} from '../lib/format.js';
import {html} from '../lib/html.js';
import {currentToken} from '../lib/identity.js';
import {usePermission} from '../lib/permissions.js';
import {navigate, useUnsavedChanges} from '../lib/router.js';
import {query, refresh} from '../lib/store.js';
import {PolicyFields, RoleFields, TEMPLATES, TokenFields} from '../components/acl-fields.js';
import {Action} from '../components/action.js';
import {Copyable} from '../components/copy.js';
import {useSubmit} from '../components/form.js';
import {ErrorNotice, Notice, PageHeader, Pending, Properties} from '../components/page.js';
import {Name} from '../components/text.js';

const FIELDS = new Map([[TOKEN, TokenFields], [POLICY, PolicyFields], [ROLE, RoleFields]]);

const DELETION_EFFECTS = new Map([
    [TOKEN, 'Requests with this token are denied immediately.'],
    [POLICY, 'Tokens and roles that use this policy lose its permissions.'],
    [ROLE, 'Tokens that use this role lose its permissions.'],
]);

export const aclEditorPage = {
    title: ({params: [plural, id]}) =>
        `${id === CREATE ? 'Create' : 'Edit'} ${aclKind(plural).singular}`,
    polls: ({params: [plural, id]}) => [
        ...(id === CREATE ? [] : [aclPath(aclKind(plural), id)]),
        POLICY.listPath,
        ROLE.listPath,
        TEMPLATES,
    ],
    View: ({params: [plural, id]}) => id === CREATE
        ? html`<${CreateObject} kind=${aclKind(plural)}/>`
        : html`<${LoadObject} kind=${aclKind(plural)} id=${id}/>`,
};

const Header = ({kind, title, children}) => html`
    <${PageHeader} title=${title} docs="reference/acl.md" breadcrumbs=${[
        html`<a href="#/acls">Access control</a>`,
        html`<a href=${aclHref(kind)}>${capitalize(kind.plural)}</a>`,
    ]}>${children}<//>`;

/** The form for a token, policy or role. The children are the buttons below the fields. */
function ObjectForm({kind, draft, setDraft, submission, readOnly, children}) {
    const id = kind.idOf(draft);
    const update = fields => setDraft(current => ({...current, ...fields}));
    return html`
        <form class="form card stack" onSubmit=${submission.submit}>
            <fieldset class="stack" disabled=${readOnly}>
                <${FIELDS.get(kind)} draft=${draft} update=${update} isNew=${!id}
                    isBuiltIn=${kind.builtInIds.includes(id)}/>
            </fieldset>
            <${ErrorNotice} message=${submission.error}/>
            ${!readOnly && html`<div class="actions">${children}</div>`}
        </form>`;
}

function CreateObject({kind}) {
    const [draft, setDraft] = useState({});
    const [createdToken, setCreatedToken] = useState();
    useUnsavedChanges(!createdToken && editedFields({}, draft).length > 0);
    const submission = useSubmit(async () => {
        const created = await (await putJson(aclPath(kind), draft)).json();
        refresh();
        if (kind === TOKEN) {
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
        <${ObjectForm} kind=${kind} draft=${draft} setDraft=${setDraft} submission=${submission}
            readOnly=${config.readOnly}>
            <button class="primary">Create ${kind.singular}</button>
            <a class="button" href=${aclHref(kind)}>Cancel</a>
        <//>`;
}

const NewSecret = ({token}) => html`
    <${Header} kind=${TOKEN} title="Token created"/>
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
        <div class="actions"><a class="button primary" href=${aclHref(TOKEN)}>Done</a></div>
    </div>`;

function LoadObject({kind, id}) {
    const result = query(aclPath(kind, id));
    if (result.data) {
        return html`<${EditObject} kind=${kind} initial=${result.data}/>`;
    }
    // The API reports an unknown token or policy with status 403, and an unknown role with 404.
    const isMissing = result.data === null || result.error?.message === 'ACL not found';
    return html`
        <${Header} kind=${kind} title=${capitalize(kind.singular)}/>
        ${isMissing
            ? html`<${ErrorNotice} message="This ${kind.singular} does not exist."/>`
            : html`<${Pending} result=${result}/>`}`;
}

function EditObject({kind, initial}) {
    // The stored object on which the draft is based.
    const [base, setBase] = useState(initial);
    const [draft, setDraft] = useState(initial);
    const [outcome, setOutcome] = useState('');
    const readOnly = usePermission('acl', 'write') === false || config.readOnly;
    const isEdited = editedFields(base, draft).length > 0;
    useUnsavedChanges(isEdited);
    const submission = useSubmit(async () => {
        if (!isEdited) {
            setOutcome('No changes to save');
            return;
        }
        try {
            const saved = await saveEdits(kind, base, draft);
            setBase(saved);
            setDraft(saved);
            setOutcome('Saved');
            refresh();
        } catch (error) {
            if (error instanceof ConflictError) {
                setBase(error.current);
                setDraft(withEdits(error.current, base, draft));
            }
            throw error;
        }
    });
    const id = kind.idOf(base);
    const canDelete =
        !readOnly && !kind.builtInIds.includes(id) && id !== currentToken()?.AccessorID;
    return html`
        <${Header} kind=${kind} title=${kind.nameOf(base)}>
            ${canDelete && html`<${DeleteAction} kind=${kind} object=${base}/>`}
        <//>
        ${kind === TOKEN && html`<${TokenProperties} token=${base}/>`}
        <${ObjectForm} kind=${kind} draft=${draft} setDraft=${setDraft} submission=${submission}
            readOnly=${readOnly}>
            <button class="primary">Save</button>
            <span class="muted" role="status">${isEdited ? 'Unsaved changes' : outcome}</span>
        <//>`;
}

const TokenProperties = ({token}) => html`
    <${Properties} entries=${[
        ['Accessor ID', token.AccessorID],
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
        refresh();
    };
    return html`
        <${Action} label="Delete ${kind.singular}" destructive run=${run}
            command=${() => `registry acl ${kind.singular} delete -id ${id}`}>
            Permanently deletes <b><${Name} text=${kind.nameOf(object)}/></b>.${' '}
            ${DELETION_EFFECTS.get(kind)}
        <//>`;
}
