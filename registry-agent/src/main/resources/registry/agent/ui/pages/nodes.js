// The list of nodes.
import {firstLine, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {matches, metaTerms} from '../lib/search.js';
import {problemStatus} from '../lib/status.js';
import {problemOf, query} from '../lib/store.js';
import {ListResult, PageHeader} from '../components/page.js';
import {StatusFilter} from '../components/status.js';
import {statusColumn, Table} from '../components/table.js';
import {Age, NodeLink, Tags} from '../components/text.js';

export const NODES = '/v1/catalog/nodes';

export const nodesPage = {
    title: () => 'Nodes',
    watches: () => [NODES],
    View: ({search}) => html`
        <${PageHeader} title="Nodes" docs="concepts/health.md"/>
        <${ListResult} result=${query(NODES)} items="nodes" resource="node"
            empty="No nodes are registered.">
            ${() => html`
                <${StatusFilter} statuses=${matchingNodes('').map(row => row.status)}
                    search=${search} href="#/nodes"/>
                <${NodeTable} rows=${matchingNodes(search)}/>`}
        <//>`,
};

/** Returns the rows for {@link NodeTable}. The page must watch {@link NODES}. */
export function matchingNodes(search) {
    return (query(NODES).data ?? []).map(node => {
        const problem = problemOf('node', node.Node);
        return {...node, problem, status: problemStatus(problem)};
    }).filter(({Node, Address, Meta, status}) =>
        matches(search, `node:${Node}`, Address, `is:${status}`, metaTerms(Meta)));
}

const COLUMNS = [
    statusColumn(row => row.status),
    {
        label: 'Node',
        class: 'name-cell',
        width: '2fr',
        sortKey: row => row.Node,
        cell: row => html`<${NodeLink} name=${row.Node} primary/>`,
    },
    {
        label: 'Address',
        class: 'code',
        width: '2fr',
        sortKey: row => row.Address,
        cell: row => sanitize(row.Address),
    },
    {label: 'Metadata', width: '3fr', cell: row => html`<${Tags} tags=${metaTerms(row.Meta)}/>`},
    {
        label: 'Problem',
        class: 'wide-cell',
        width: '5fr',
        cell: ({problem}) => problem && html`
            ${firstLine(problem.Message)} <small><${Age} time=${problem.Since}/></small>`,
    },
];

export const NodeTable = ({rows}) =>
    html`<${Table} name="Nodes" columns=${COLUMNS} rows=${rows} rowKey=${row => row.Node}/>`;
