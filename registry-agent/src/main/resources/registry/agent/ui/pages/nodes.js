// The list of nodes.
import {url} from '../lib/api.js';
import {firstLine, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {matches, metaTerms} from '../lib/search.js';
import {checkOutput} from '../lib/status.js';
import {hasNoLeader, query} from '../lib/store.js';
import {confirmed, nodeProblems, nodeStatus, serverState, serverStates} from '../lib/summary.js';
import {ListResult, PageHeader} from '../components/page.js';
import {StatusFilter} from '../components/status.js';
import {statusColumn, Table} from '../components/table.js';
import {Age, NodeLink, Tags} from '../components/text.js';

export const NODES = '/v1/catalog/nodes';

export const FAILING_NODE_CHECKS =
    url`/v1/health/state/any?filter=${'ServiceID == "" and Status != "passing"'}`;

export const nodesPage = {
    title: () => 'Nodes',
    watches: () => [FAILING_NODE_CHECKS, NODES],
    View: ({search}) => html`
        <${PageHeader} title="Nodes" docs="concepts/health.md"/>
        <${ListResult} result=${query(NODES)} items="nodes" resource="node"
            empty="No nodes are registered.">
            ${() => html`
                <${StatusFilter} rowsFor=${matchingNodes} search=${search} href="#/nodes"/>
                <${NodeTable} rows=${matchingNodes(search)}/>`}
        <//>`,
};

/**
 * Returns the status, problems and failing checks of each node that is not healthy, by name. A node
 * can fail without a problem of its own, because the summary reports failed servers together. The
 * page must watch {@link FAILING_NODE_CHECKS}.
 */
export function unhealthyNodes() {
    const problemsByNode = nodeProblems();
    const checksByNode = Map.groupBy(query(FAILING_NODE_CHECKS).data ?? [], check => check.Node);
    const servers = serverStates().filter(server => server.Problem).map(server => server.Name);
    return new Map([...problemsByNode.keys(), ...checksByNode.keys(), ...servers].map(name => {
        const problems = problemsByNode.get(name) ?? [];
        const checks = checksByNode.get(name) ?? [];
        return [name, {status: nodeStatus(name, checks), problems, checks}];
    }));
}

/** Returns whether a metadata entry is one of those that every agent adds to its node. */
const isAgentMetadata = entry => entry.startsWith('consul-');

const shownMetadata = row => metaTerms(row.Meta).filter(entry => !isAgentMetadata(entry));

function roleOf({Node, Meta}) {
    const server = serverState(Node);
    if (server) {
        return server.Leader && !hasNoLeader() ? 'Server (leader)' : 'Server';
    }
    return Object.keys(Meta ?? {}).some(isAgentMetadata) ? 'Client' : 'External';
}

/** Returns the rows for {@link NodeTable}. The page must watch the paths of {@link nodesPage}. */
export function matchingNodes(search) {
    const unhealthy = unhealthyNodes();
    return (query(NODES).data ?? []).map(node => ({
        ...node,
        role: roleOf(node),
        status: query(FAILING_NODE_CHECKS).data ? confirmed('passing') : 'unknown',
        problems: [],
        checks: [],
        ...unhealthy.get(node.Node),
    })).filter(row => matches(search, {
        text: [row.Node, row.Address, shownMetadata(row), failureLines(row)],
        labels: row.role,
        is: row.status,
        node: row.Node,
    }));
}

function failuresOf({Node, problems, checks}) {
    if (problems.length > 0) {
        return problems.map(problem => ({text: problem.Title, since: problem.Since}));
    }
    const serverProblem = serverState(Node)?.Problem;
    return serverProblem
        ? [{text: serverProblem, since: checks[0]?.Since}]
        : checks.map(check => ({text: checkOutput(check) || check.Name, since: check.Since}));
}

const failureLines = row => failuresOf(row).map(({text}) => firstLine(text));

const describeFailures = row => failuresOf(row).map(({text, since}) =>
    html`<div>${firstLine(text)} <small><${Age} time=${since}/></small></div>`);

const COLUMNS = [
    statusColumn(row => row.status),
    {
        label: 'Node',
        class: 'name-cell',
        width: '3fr',
        sortKey: row => row.Node,
        cell: row => html`<${NodeLink} name=${row.Node} primary/>`,
    },
    {label: 'Role', width: '2fr', sortKey: row => row.role, cell: row => row.role},
    {
        label: 'Address',
        class: 'code',
        width: '2fr',
        sortKey: row => row.Address,
        cell: row => sanitize(row.Address),
    },
    {
        label: 'Metadata',
        width: '3fr',
        cell: row => html`<${Tags} tags=${shownMetadata(row)}/>`,
    },
    {label: 'Problem', class: 'wide-cell', width: '5fr', cell: describeFailures},
];

export const NodeTable = ({rows}) =>
    html`<${Table} name="Nodes" columns=${COLUMNS} rows=${rows} rowKey=${row => row.Node}/>`;
