// The building blocks of a page: header, sections, notices and loading states.
import {sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {areAclsEnabled, isSignedIn} from '../lib/identity.js';
import {usePermission} from '../lib/permissions.js';
import {DocsLink} from './docs.js';
import {Status} from './status.js';
import {Name} from './text.js';

/**
 * The heading of a page. The children are the page's actions. With `current`, the status keeps its
 * color while the rest of the page is stale.
 */
export const PageHeader = ({title, status, current, subtitle, breadcrumbs, docs, children}) => html`
    <div class="page-header ${current ? 'current' : ''}">
        <div>
            ${breadcrumbs && html`
                <nav class="breadcrumbs" aria-label="Breadcrumbs">
                    ${breadcrumbs.map(link => html`${link}<span aria-hidden="true">/</span>`)}
                </nav>`}
            <h1 tabindex="-1">
                ${status && html`<${Status} status=${status}/>`}<${Name} text=${title}/>
            </h1>
            ${subtitle && html`<p class="subtitle">${subtitle}</p>`}
        </div>
        <div class="actions">
            ${docs && html`<span class="docs"><${DocsLink} page=${docs}/></span>`}
            ${children}
        </div>
    </div>`;

export const Section = ({title, controls, children}) => html`
    <section>
        <div class="section-header"><h2>${title}</h2>${controls}</div>
        ${children}
    </section>`;

/** A highlighted message. `status` selects the color; the default is informational. */
export const Notice = ({status = 'info', role, children}) =>
    html`<div class="notice ${status}" role=${role}>${children}</div>`;

export const ErrorNotice = ({message}) =>
    message ? html`<${Notice} status="critical" role="alert">${sanitize(message)}<//>` : null;

export const Empty = ({children}) => html`<div class="empty">${children}</div>`;

export const Loading = () => html`<p class="loading">Loading…</p>`;

/** A list of properties. Entries without a value are omitted. */
export const Properties = ({entries}) => html`
    <dl class="properties card">
        ${entries.filter(([, value]) => value).map(([name, value]) => html`
            <div>
                <dt><${Name} text=${name}/></dt>
                <dd>${typeof value === 'object' ? value : html`<${Name} text=${value}/>`}</dd>
            </div>`)}
    </dl>`;

const SignInLink = () =>
    html`<a href="#/sign-in">${isSignedIn() ? 'Use another token' : 'Sign in'}</a>`;

/** A notice that ACLs may hide some `items`, a plural noun such as "services". */
export const FilteredNotice = ({items}) => html`
    <${Notice}>
        ${isSignedIn() ? 'Your token has limited access' : 'You are not signed in'}, so ACLs may
        hide some ${items}. <${SignInLink}/>
    <//>`;

/** Shown in place of a query's data while it is loading or after it has failed. */
export function Pending({result: {error}}) {
    if (error?.status === 403) {
        return html`<${Notice} status="warning">${sanitize(error.message)} <${SignInLink}/><//>`;
    }
    return error ? html`<${ErrorNotice} message=${error.message}/>` : html`<${Loading}/>`;
}

const ServicePermissions = () => areAclsEnabled() && html`
    <p>
        Viewing a service requires <code>service:read</code>, and <code>node:read</code> on the
        nodes of its instances.
    </p>`;

/** Shown in place of an instance or node that is still loading or was not found. */
export function NotFound({result, item}) {
    if (result.data === undefined) {
        return html`<${Pending} result=${result}/>`;
    }
    const alternative = areAclsEnabled() ? ', or you do not have permission to read it' : '';
    return html`
        <${Empty}>
            This ${item} is not registered${alternative}.
            ${item === 'instance' && html`<${ServicePermissions}/>`}
        <//>`;
}

const noneVisible = items =>
    `No ${items} are visible${areAclsEnabled() ? ' with your permissions' : ''}.`;

/** An empty list of services or instances, which ACLs also hide if they hide their nodes. */
function NoServices({items, node, empty, isComplete}) {
    const canReadNodes = usePermission('node', 'read', node);
    if (isComplete && canReadNodes === undefined) {
        return html`<${Loading}/>`;
    }
    return isComplete && canReadNodes
        ? html`<${Empty}>${empty}<//>`
        : html`<${Empty}>${noneVisible(items)}<${ServicePermissions}/><//>`;
}

/**
 * Renders the result of a list query without claiming that a list filtered by ACLs is complete.
 *
 * The agent does not flag every filtered response, because that would reveal whether hidden items
 * exist. The list therefore also counts as filtered if the token cannot read `resource`.
 *
 * @param {object} props
 * @param {Result} props.result
 * @param {string} props.items a plural noun, such as "sessions"
 * @param {string} props.resource the ACL resource that protects the items
 * @param {string} [props.name] the name or prefix of that resource
 * @param {string} [props.node] the node to which a list of instances is limited
 * @param {*} props.empty the message for a list that is known to be empty
 * @param {function(object[]): *} props.children renders a list that is not empty
 */
export function ListResult({result, items, resource, name, node, empty, children}) {
    const canRead = usePermission(resource, 'read', name);
    if (result.data === undefined || (canRead === undefined && !result.data?.length)) {
        return html`<${Pending} result=${result}/>`;
    }
    const isComplete = canRead && !result.filtered;
    const isRestricted = result.filtered || canRead === false;
    let content;
    if (result.data?.length > 0) {
        content = children(result.data);
    } else if (resource === 'service') {
        content = html`
            <${NoServices} items=${items} node=${node} empty=${empty} isComplete=${isComplete}/>`;
    } else if (isComplete) {
        content = html`<${Empty}>${empty}<//>`;
    } else {
        content = html`<${Empty}>${noneVisible(items)}<//>`;
    }
    return html`${isRestricted && html`<${FilteredNotice} items=${items}/>`}${content}`;
}
