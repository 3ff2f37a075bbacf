// The three kinds of ACL objects, and how edits to them are saved.
import {getJson, putJson, url} from './api.js';
import {tokenName} from './identity.js';

export const MANAGEMENT_POLICY_ID = '00000000-0000-0000-0000-000000000001';
const READ_ONLY_POLICY_ID = '00000000-0000-0000-0000-000000000002';
export const ANONYMOUS_TOKEN_ID = '00000000-0000-0000-0000-000000000002';

/**
 * @typedef {object} AclKind
 * @property {string} singular the name in API paths, commands and messages
 * @property {string} plural the name in routes
 * @property {string} listPath
 * @property {(object: object) => string} idOf
 * @property {(object: object) => string} nameOf
 * @property {string[]} builtInIds the objects that cannot be deleted
 */

/** @type {AclKind} */
export const TOKEN = {
    singular: 'token',
    plural: 'tokens',
    listPath: '/v1/acl/tokens',
    idOf: token => token.AccessorID,
    nameOf: tokenName,
    builtInIds: [ANONYMOUS_TOKEN_ID],
};

/** @type {AclKind} */
export const POLICY = {
    singular: 'policy',
    plural: 'policies',
    listPath: '/v1/acl/policies',
    idOf: policy => policy.ID,
    nameOf: policy => policy.Name,
    builtInIds: [MANAGEMENT_POLICY_ID, READ_ONLY_POLICY_ID],
};

/** @type {AclKind} */
export const ROLE = {
    singular: 'role',
    plural: 'roles',
    listPath: '/v1/acl/roles',
    idOf: role => role.ID,
    nameOf: role => role.Name,
    builtInIds: [],
};

/** The route parameter that is used instead of an ID when creating an object. */
export const CREATE = 'create';

/** Returns the kind for a route parameter. The default is tokens. */
export const aclKind = plural => [POLICY, ROLE].find(kind => kind.plural === plural) ?? TOKEN;

export const aclHref = (kind, id) => `#/acls/${kind.plural}${id ? url`/${id}` : ''}`;

export const aclPath = (kind, id) => `/v1/acl/${kind.singular}${id ? url`/${id}` : ''}`;

/** Serializes a value for comparison, ignoring the order of its items and any empty fields. */
function canonical(value) {
    if (typeof value !== 'object' || value === null) {
        return value ? JSON.stringify(value) : '';
    }
    const parts = Array.isArray(value)
        ? value.map(item => `[${canonical(item)}]`)
        : Object.entries(value)
                .map(([name, part]) => canonical(part) && `${name}:${canonical(part)}`);
    const text = parts.filter(Boolean).sort().join();
    return text && `(${text})`;
}

const differs = (one, other, field) => canonical(one[field]) !== canonical(other[field]);

/**
 * @typedef {object} AclDraft
 * @property {object} edits the fields that the user has set
 * @property {object} base the stored values of these fields when the user started to edit them
 * @property {object} [replaced] the baseline's values of the fields whose whole text was replaced
 * @property {string} [accessorId] the ID for a new token; see {@link createToken}
 */

/**
 * Updates the names in an object's links, and removes the links to deleted policies and roles. If
 * the user has added such a link to `base`, it stays and gets the property `isDeleted`.
 */
function withCurrentLinks(object, lists, base = object) {
    const update = (field, link) => {
        const target = lists[field].find(each => each.ID === link.ID);
        if (target) {
            return {ID: target.ID, Name: target.Name};
        }
        return base[field]?.some(each => each.ID === link.ID) ? [] : {...link, isDeleted: true};
    };
    const links = Object.keys(lists).filter(field => object[field])
        .map(field => [field, object[field].flatMap(link => update(field, link))]);
    return {...object, ...Object.fromEntries(links)};
}

/** Rejects a link to a deleted policy or role. Omitting it would also omit its deny rules. */
function rejectDeletedLinks({Policies, Roles}) {
    const deleted = [[POLICY, Policies], [ROLE, Roles]].flatMap(([kind, links]) => (links ?? [])
        .filter(link => link.isDeleted)
        .map(link => `the ${kind.singular} ${link.Name}`));
    if (deleted.length > 0) {
        throw new Error(`Not saved, because another client has deleted ${deleted.join(' and ')}. `
            + 'Review your selection.');
    }
}

/**
 * Applies a draft to the stored object.
 *
 * @param {AclDraft} draft
 * @param {{Policies: object[], Roles: object[]}} lists all policies and roles
 * @returns {{merged: object, edited: string[], conflicts: string[]}} the object to save, the fields
 *     in which it differs from the stored one, and those of them that another client has changed
 */
export function mergeDraft(stored, draft, lists) {
    const [current, base] = [stored, draft.base].map(object => withCurrentLinks(object, lists));
    const edits = withCurrentLinks(draft.edits, lists, draft.base);
    const edited = Object.keys(edits)
        .filter(field => differs(base, edits, field) && differs(current, edits, field));
    return {
        merged: {...stored, ...Object.fromEntries(edited.map(field => [field, edits[field]]))},
        edited,
        conflicts: edited.filter(field => differs(current, {...base, ...draft.replaced}, field)),
    };
}

/** Returns the fields whose edits are already stored, as after a save whose response was lost. */
export const appliedFields = (stored, {base, edits}) => Object.keys(edits)
    .filter(field => differs(base, edits, field) && !differs(stored, edits, field));

async function fetchLinkLists() {
    const [Policies, Roles] = await Promise.all([POLICY, ROLE].map(kind => getJson(kind.listPath)));
    return {Policies, Roles};
}

/**
 * Saves the edited fields of an object and keeps the current value of all others, including
 * fields that this UI does not know. The API can only replace a whole object.
 *
 * @param {AclDraft} draft
 * @throws {Error} if another client has changed an edited field, or deleted an added link's target
 */
export async function saveDraft(kind, id, draft) {
    const lists = await fetchLinkLists();
    const {merged, conflicts} = mergeDraft(await getJson(aclPath(kind, id)), draft, lists);
    if (conflicts.length > 0) {
        throw new Error(`Not saved, because another client has changed ${conflicts.join(', ')}.`);
    }
    rejectDeletedLinks(merged);
    await putJson(aclPath(kind, id), merged);
}

/**
 * Creates an object, and returns it as stored.
 *
 * @param {AclDraft} draft
 * @throws {Error} if a selected policy or role was deleted
 */
export async function createObject(kind, {edits, accessorId}) {
    const object = withCurrentLinks(edits, await fetchLinkLists(), {});
    rejectDeletedLinks(object);
    return kind === TOKEN ? createToken(object, accessorId) : putJson(aclPath(kind), object);
}

/**
 * Creates a token. The UI chooses the accessor ID, so that a retry after a lost response returns
 * the token of the first attempt instead of creating another one. That token has the property
 * `isFromEarlierAttempt`.
 */
const createToken = (token, AccessorID) => putJson(aclPath(TOKEN), {...token, AccessorID})
    .catch(async error => {
        const created = error.status && await getJson(aclPath(TOKEN, AccessorID)).catch(() => null);
        return created ? {...created, isFromEarlierAttempt: true} : Promise.reject(error);
    });

/** Returns a random UUID. `crypto.randomUUID` is not available over plain HTTP. */
export const randomId = () => 'xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx'
    .replace(/x/g, () => (crypto.getRandomValues(new Uint8Array(1))[0] % 16).toString(16));

/** Returns whether a token or role has permissions from an object, which may be that token. */
export function grantsTo(token, kind, id, roles) {
    const hasLink = links => (links ?? []).some(link => link.ID === id);
    if (kind === POLICY) {
        const ownRoles = roles.filter(role => token.Roles?.some(link => link.ID === role.ID));
        return [token, ...ownRoles].some(holder => hasLink(holder.Policies));
    }
    return kind === ROLE ? hasLink(token.Roles) : token.AccessorID === id;
}
