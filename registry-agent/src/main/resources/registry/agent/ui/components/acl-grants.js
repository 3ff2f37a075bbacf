// Shows the permissions of a token or role.
import {MANAGEMENT_POLICY_ID} from '../lib/acl.js';
import {html} from '../lib/html.js';
import {Name} from './text.js';

const inDatacenters = datacenters => datacenters?.length > 0 ? ` in ${datacenters.join(', ')}` : '';

/** Returns a [type, name] pair for each policy and identity of a token or role. */
const directGrants = holder => [
    ...(holder.Policies ?? []).map(policy => ['Policy', policy.Name]),
    ...(holder.ServiceIdentities ?? []).map(({ServiceName, Datacenters}) =>
        ['Service identity', ServiceName + inDatacenters(Datacenters)]),
    ...(holder.NodeIdentities ?? []).map(({NodeName, Datacenter}) =>
        ['Node identity', NodeName + inDatacenters([Datacenter])]),
    ...(holder.TemplatedPolicies ?? []).map(({TemplateName, TemplateVariables, Datacenters}) => [
        'Templated policy',
        [TemplateName, TemplateVariables?.name].filter(Boolean).join(' ')
        + inDatacenters(Datacenters),
    ]),
];

/**
 * Looks up each of a token's roles in `roles`. If a role is not found, the result contains the
 * token's reference to that role (its ID and name) instead.
 */
const rolesOf = (holder, roles) =>
    (holder.Roles ?? []).map(link => roles.find(role => role.ID === link.ID) ?? link);

/** Returns [type, name] pairs for everything that grants permissions to a token or role. */
export function grantsOf(holder, roles = []) {
    const roleGrants = rolesOf(holder, roles).map(role => {
        const names = directGrants(role).map(([, name]) => name).join(', ');
        return ['Role', names ? `${role.Name} (${names})` : role.Name];
    });
    return [...roleGrants, ...directGrants(holder)];
}

export const isManagement = (holder, roles) => [holder, ...rolesOf(holder, roles)]
    .some(each => each.Policies?.some(policy => policy.ID === MANAGEMENT_POLICY_ID));

/**
 * Shows the policies, roles and identities of a token or role. `roles` lists all roles, and is used
 * to look up the grants that a token inherits.
 */
export function Grants({holder, roles = []}) {
    const grants = grantsOf(holder, roles);
    if (grants.length === 0) {
        return html`<span class="muted">No policies, roles or identities</span>`;
    }
    return html`
        ${isManagement(holder, roles) && html`<span class="tag full-access">Management</span> `}
        ${grants.map(([type, name]) => html`
            <span class="tag">${type} <b><${Name} text=${name}/></b></span>${' '}`)}`;
}
