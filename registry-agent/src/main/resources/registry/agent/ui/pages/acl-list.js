// The lists of ACL tokens, policies and roles, and of recently denied requests.
import {aclHref, aclKind, CREATE, POLICY, ROLE, TOKEN} from '../lib/acl.js';
import {config, remoteDatacenter} from '../lib/config.js';
import {capitalize, formatDuration, isKnownTime, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {areAclsDisabled, currentToken, tokenName} from '../lib/identity.js';
import {usePermission} from '../lib/permissions.js';
import {matches} from '../lib/search.js';
import {query} from '../lib/store.js';
import {Grants, grantsOf, isManagement} from '../components/acl-grants.js';
import {Copyable} from '../components/copy.js';
import {DocsLink} from '../components/docs.js';
import {Empty, Notice, PageHeader, Pending} from '../components/page.js';
import {Table} from '../components/table.js';
import {Link, Name} from '../components/text.js';

const DENIALS = '/v1/acl/denials';
const REPLICATION = '/v1/acl/replication';

const TABS = ['tokens', 'policies', 'roles', 'denials'];

const tabOf = ({params: [tab]}) => TABS.includes(tab) ? tab : 'tokens';

export const aclListPage = {
    title: route => `ACL ${tabOf(route)}`,
    polls: () => [TOKEN.listPath, POLICY.listPath, ROLE.listPath, REPLICATION]
        .concat(remoteDatacenter ? [] : DENIALS),
    View: route => areAclsDisabled() ? html`<${AclsDisabled}/>` : html`<${Acls} ...${route}/>`,
};

const AclsDisabled = () => html`
    <${PageHeader} title="Access control"/>
    <${Empty}>
        <p>ACLs are disabled. Every client that can reach an agent can read and write all data.</p>
        <${DocsLink} page="guides/enable-acls.md">How to enable ACLs<//>
    <//>`;

function Acls(route) {
    const tab = tabOf(route);
    const kind = aclKind(tab);
    const canCreate = usePermission('acl', 'write') && !config.readOnly && tab !== 'denials';
    return html`
        <${PageHeader} title="Access control" docs="guides/acl-tokens.md">
            ${canCreate && html`
                <a class="button primary" href=${aclHref(kind, CREATE)}>
                    Create ${kind.singular}
                </a>`}
        <//>
        <${ReplicationStatus}/>
        <nav class="tabs page-tabs" aria-label="Access control">
            ${TABS.map(name => html`
                <a href="#/acls/${name}" aria-current=${name === tab ? 'page' : null}>
                    ${capitalize(name)}
                </a>`)}
        </nav>
        ${tab === 'denials'
            ? html`<${Denials} search=${route.search}/>`
            : html`<${AclTable} kind=${kind} search=${route.search}/>`}`;
}

function ReplicationStatus() {
    const status = query(REPLICATION).data;
    if (!status?.Enabled) {
        return null;
    }
    const {SourceDatacenter, LastSuccess, SecondsAgo = 0, LastErrorMessage, Conflicts = []} =
        status;
    const age = formatDuration(SecondsAgo * 1_000);
    return html`
        <${Notice} status=${LastErrorMessage || Conflicts.length > 0 ? 'warning' : 'info'}>
            ACLs are replicated from ${sanitize(SourceDatacenter)}.${' '}
            ${isKnownTime(LastSuccess)
                ? `Replication last succeeded ${age} ago.`
                : `Replication has not succeeded since the leader was elected ${age} ago.`}
            ${LastErrorMessage && html`<div>${sanitize(LastErrorMessage)}</div>`}
            ${Conflicts.map(conflict => html`<div>Not replicated: ${sanitize(conflict)}</div>`)}
        <//>`;
}

const allRoles = () => query(ROLE.listPath).data ?? [];

function AclTable({kind, search}) {
    const result = query(kind.listPath);
    // Wait for the roles too. Otherwise a token with an administrator role would look unprivileged.
    const pending = [result, query(ROLE.listPath)].find(each => !each.data || each.error);
    if (pending) {
        return html`<${Pending} result=${pending}/>`;
    }
    if (result.data.length === 0) {
        return html`<${Empty}>There are no ${kind.plural}.<//>`;
    }
    const rows = result.data.filter(row => matches(search, {
        text: [
            kind.nameOf(row),
            row.AccessorID,
            row.Description,
            row.Datacenters,
            grantsOf(row, allRoles()).map(([, name]) => name),
        ],
        labels: [
            row.ID,
            kind === TOKEN && scopeOf(row),
            isManagement(row, allRoles()) && 'Management',
            grantsOf(row, allRoles()).map(([type]) => type),
        ],
    }));
    return html`
        <${Table} name=${capitalize(kind.plural)} columns=${COLUMNS.get(kind)} rows=${rows}
            rowKey=${kind.idOf}/>`;
}

const nameColumn = (kind, details) => ({
    label: capitalize(kind.singular),
    class: 'name-cell',
    width: '4fr',
    sortKey: kind.nameOf,
    cell: row => html`
        <${Link} href=${aclHref(kind, kind.idOf(row))} text=${kind.nameOf(row)} primary/>
        ${details(row)}`,
});

const description = row => html`<small class="block"><${Name} text=${row.Description}/></small>`;

const tokenDetails = ({AccessorID}) => html`
    ${AccessorID === currentToken()?.AccessorID && html` <span class="tag">Your token</span>`}
    <small class="code block">${AccessorID}</small>`;

const GRANTS_COLUMN = {
    label: 'Permissions',
    class: 'wide-cell',
    width: '6fr',
    cell: row => html`<${Grants} holder=${row} roles=${allRoles()}/>`,
};

const scopeOf = token => token.Local ? 'Local' : 'Global';
const datacentersOf = policy => sanitize(policy.Datacenters?.join(', ') || 'All');

const COLUMNS = new Map([
    [TOKEN, [
        nameColumn(TOKEN, tokenDetails),
        GRANTS_COLUMN,
        {label: 'Scope', width: '84px', sortKey: scopeOf, cell: scopeOf},
        {
            label: 'Expires',
            labelOnPhone: true,
            width: '140px',
            sortKey: token => Date.parse(token.ExpirationTime) || Number.MAX_SAFE_INTEGER,
            cell: ({ExpirationTime}) => {
                if (!ExpirationTime) {
                    return 'Never';
                }
                const remaining = Date.parse(ExpirationTime) - Date.now();
                return remaining > 0 ? `In ${formatDuration(remaining)}` : 'Expired';
            },
        },
    ]],
    [POLICY, [
        nameColumn(POLICY, description),
        {label: 'Datacenters', labelOnPhone: true, sortKey: datacentersOf, cell: datacentersOf},
    ]],
    [ROLE, [nameColumn(ROLE, description), GRANTS_COLUMN]],
]);

function Denials({search}) {
    if (remoteDatacenter) {
        return html`
            <${Empty}>
                Only the agents of ${sanitize(remoteDatacenter)} can list its denials.
            <//>`;
    }
    const result = query(DENIALS);
    if (!result.data || result.error) {
        return html`<${Pending} result=${result}/>`;
    }
    if (result.data.length === 0) {
        return html`<${Empty}>This agent and the leader have not denied any requests recently.<//>`;
    }
    const tokens = query(TOKEN.listPath).data ?? [];
    const rows = result.data.map(denial => {
        const token = tokens.find(each => each.AccessorID === denial.AccessorID);
        return {...denial, token, name: token ? tokenName(token) : denial.AccessorID};
    }).filter(row => matches(search, {text: [row.name, row.Rule], labels: row.AccessorID}));
    return html`
        <${Table} name="Denials" columns=${DENIAL_COLUMNS} rows=${rows}
            rowKey=${row => row.AccessorID + row.Rule}/>`;
}

const DENIAL_COLUMNS = [
    {
        label: 'Last denied',
        width: '120px',
        sortKey: row => row.SecondsAgo,
        cell: row => `${formatDuration(row.SecondsAgo * 1_000)} ago`,
    },
    {
        label: 'Token',
        class: 'name-cell',
        width: '2fr',
        sortKey: row => row.name,
        cell: row => row.token
            ? html`<${Link} href=${aclHref(TOKEN, row.AccessorID)} text=${row.name} primary/>`
            : sanitize(row.name),
    },
    {
        label: 'Missing rule',
        class: 'wide-cell',
        width: '4fr',
        sortKey: row => row.Rule,
        cell: row => row.Rule && html`<${Copyable} text=${row.Rule} name="rule"/>`,
    },
    {
        label: 'Count',
        labelOnPhone: true,
        width: '90px',
        sortKey: row => row.Count,
        cell: row => row.Count,
    },
];
