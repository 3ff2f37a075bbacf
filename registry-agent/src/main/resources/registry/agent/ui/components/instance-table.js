// The table of a service's instances, or of the instances on a node.
import {firstLine, formatAddress} from '../lib/format.js';
import {html} from '../lib/html.js';
import {instanceHref} from '../lib/router.js';
import {matches} from '../lib/search.js';
import {checkOutput, checkStatus} from '../lib/status.js';
import {instanceStatus} from '../lib/summary.js';
import {statusColumn, Table} from './table.js';
import {Age, Link, NodeLink, OutputAge, ServiceLink, Tags} from './text.js';

/** Returns the check that caused an instance's status: the first to fail or the last to pass. */
function decisiveCheck(checks, status) {
    const changedAt = check => Date.parse(check.Since) || 0;
    return checks.filter(check => checkStatus(check) === status)
        .sort((one, other) => changedAt(one) - changedAt(other))
        .at(status === 'passing' ? -1 : 0);
}

function toRow({Node, Service, Checks}) {
    const status = instanceStatus(Service.Service, Node.Node, Checks);
    const address = formatAddress(Service.Address || Node.Address, Service.Port);
    return {node: Node.Node, service: Service, checks: Checks, status, address};
}

const sinceOf = row => decisiveCheck(row.checks, row.status)?.Since;

/** A critical check matters more than the reason for maintenance, as after a failed deployment. */
const checkWithOutput = ({checks, status}) => status !== 'passing' && ['critical', status]
    .map(each => decisiveCheck(checks, each))
    .find(check => check && checkOutput(check));

const shownOutput = row => firstLine(checkOutput(checkWithOutput(row) || {}));

const outputCell = row => checkWithOutput(row)
    && html`${shownOutput(row)} <${OutputAge} check=${checkWithOutput(row)}/>`;

function searchable(row, onNode) {
    const {node, service: {ID, Service, Tags}, status, address} = row;
    const text = [ID, onNode ? Service : node, address, Tags, shownOutput(row)];
    return {text, is: status, tag: Tags, node};
}

const NODE_COLUMN = {
    label: 'Node',
    width: '2fr',
    sortKey: row => row.node,
    cell: row => html`<${NodeLink} name=${row.node}/>`,
};

const SERVICE_COLUMN = {
    label: 'Service',
    width: '2fr',
    sortKey: row => row.service.Service,
    cell: row => html`<${ServiceLink} name=${row.service.Service}/>`,
};

const columns = onNode => [
    statusColumn(row => row.status),
    {
        label: 'Instance',
        class: 'name-cell',
        width: '2.5fr',
        sortKey: row => row.service.ID,
        cell: ({node, service}) => html`
            <${Link} href=${instanceHref(service.Service, node, service.ID)} text=${service.ID}
                primary/>`,
    },
    onNode ? SERVICE_COLUMN : NODE_COLUMN,
    {
        label: 'Address',
        class: 'code',
        width: '3fr',
        sortKey: row => row.address,
        cell: row => row.address,
    },
    {label: 'Tags', width: '2fr', cell: row => html`<${Tags} tags=${row.service.Tags}/>`},
    {
        label: 'Duration',
        width: '96px',
        sortKey: row => -Date.parse(sinceOf(row)) || 0,
        cell: row => html`<${Age} time=${sinceOf(row)}/>`,
    },
    {
        label: 'Check output',
        class: 'output wide-cell',
        width: '6fr',
        cell: outputCell,
    },
];

/**
 * A table of service instances. `entries` has the format of a /v1/health/service response. If
 * `onNode` is set, the table has a service column instead of a node column.
 */
export function InstanceTable({entries, search, onNode}) {
    const rows = entries.map(toRow)
        .filter(row => !search || matches(search, searchable(row, onNode)));
    return html`
        <${Table} name="Instances" columns=${columns(onNode)} rows=${rows}
            rowKey=${row => `${row.node}/${row.service.ID}`}/>`;
}
