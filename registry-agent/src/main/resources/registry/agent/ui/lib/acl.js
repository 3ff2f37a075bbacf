// The three kinds of ACL objects, and how edits to them are saved.
import {getJson, putJson, url} from './api.js';
import {tokenName} from './identity.js';

export const MANAGEMENT_POLICY_ID = '00000000-0000-0000-0000-000000000001';
const READ_ONLY_POLICY_ID = '00000000-0000-0000-0000-000000000002';
const ANONYMOUS_TOKEN_ID = '00000000-0000-0000-0000-000000000002';

/**
 * @typedef {object} AclKind
 * @property {string} singular the name in API paths, commands and messages
 * @property {string} plural the name in routes
 * @property {string} listPath
 * @property {function(object): string} idOf
 * @property {function(object): string} nameOf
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

/** Serializes a value for comparison, ignoring the order of its items and any empty items. */
function canonical(value) {
    if (typeof value !== 'object' || value === null) {
        return value ? JSON.stringify(value) : '';
    }
    const parts = Array.isArray(value)
        ? value.map(canonical)
        : Object.entries(value)
                .map(([name, part]) => canonical(part) && `${name}:${canonical(part)}`);
    const text = parts.filter(Boolean).sort().join();
    return text && `(${text})`;
}

const differs = (one, other, field) => canonical(one[field]) !== canonical(other[field]);

/** Returns the names of the fields that the user has edited. */
export const editedFields = (base, draft) =>
    Object.keys(draft).filter(field => differs(base, draft, field));

/** Thrown when another client has changed a field that the user has also edited. */
export class ConflictError extends Error {
    constructor(current, fields) {
        const values = fields.map(field => `${field}: ${display(current[field])}`).join('\n');
        super('Not saved: another user changed the same fields. Save again to overwrite their '
            + `changes. The current values are:\n${values}`);
        this.current = current;
    }
}

const display = value => typeof value === 'string' ? value : JSON.stringify(value ?? []);

/**
 * Saves the edited fields of an object and keeps the current value of all others, including
 * fields that this UI does not know. The API can only replace a whole object.
 *
 * @param {object} base the stored object on which the draft is based
 * @returns {Promise<object>} the stored object
 * @throws {ConflictError} if an edited field has changed since `base` was read
 */
export async function saveEdits(kind, base, draft) {
    const path = aclPath(kind, kind.idOf(base));
    const current = await getJson(path);
    const fields = editedFields(base, draft);
    const conflicts =
        fields.filter(field => differs(current, base, field) && differs(current, draft, field));
    if (conflicts.length > 0) {
        throw new ConflictError(current, conflicts);
    }
    const response = await putJson(path, withEdits(current, base, draft));
    return response.json();
}

/** Returns `target` with the user's edits applied. */
export function withEdits(target, base, draft) {
    const edits = editedFields(base, draft).map(field => [field, draft[field]]);
    return {...target, ...Object.fromEntries(edits)};
}
