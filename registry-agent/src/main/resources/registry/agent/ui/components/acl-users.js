// @ts-check
// Names the tokens and roles that the deletion of a policy or role affects.
import {useEffect, useState} from '../vendor/preact.js';
import {grantsTo, POLICY, ROLE, TOKEN} from '../lib/acl.js';
import {getJson} from '../lib/api.js';
import {nameList, plural, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {aclIndex, query} from '../lib/store.js';
import {DATACENTERS} from './layout.js';

/** @import {AclKind} from '../lib/acl.js' */

const MAX_NAMES = 20;

/** @type {(kind: AclKind, users: object[]) => string} */
const describe = (kind, users) =>
    `${plural(users.length, kind.singular)} (${nameList(users.map(kind.nameOf), MAX_NAMES)})`;

/**
 * Returns a sentence that names the users of a policy or role. A token also uses the policies of
 * its roles.
 *
 * @param {AclKind} kind
 * @param {string} id
 */
async function describeUsers(kind, id) {
    /** @type {object[][]} */
    const [tokens, roles] = await Promise.all([TOKEN, ROLE].map(each => getJson(each.listPath)));
    /** @type {[AclKind, object[]][]} */
    const candidates = [[TOKEN, tokens], [ROLE, roles]];
    const users = candidates.flatMap(([userKind, all]) => {
        const using = all.filter(each => grantsTo(each, kind, id, roles));
        return using.length > 0 ? describe(userKind, using) : [];
    });
    return users.length > 0
        ? `It is used by ${users.join(' and ')}.`
        : `No ${kind === POLICY ? 'token or role' : 'token'} uses it.`;
}

/**
 * Looks up the users when it appears, and again after each change to the ACLs.
 *
 * @param {{kind: AclKind, id: string}} props
 */
export function Users({kind, id}) {
    const [text, setText] = useState('Looking up its users…');
    useEffect(() => {
        const controller = new AbortController();
        describeUsers(kind, id)
            .catch(error => `Its users could not be listed: ${sanitize(error.message)}`)
            .then(result => controller.signal.aborted || setText(result));
        return () => controller.abort();
    }, [kind, id, aclIndex()]);
    const isFederated = query(DATACENTERS).data?.length > 1;
    return html`
        ${' '}<span role="status">${text}</span>
        ${isFederated && ' The local tokens of other datacenters are not listed.'}`;
}
