// The Raft servers and the members of the gossip pool.
import {remoteDatacenter} from '../lib/config.js';
import {capitalize, formatAddress, plural, sanitize, withWholeSeconds} from '../lib/format.js';
import {html} from '../lib/html.js';
import {matches} from '../lib/search.js';
import {hasNoLeader, healthSummary, query} from '../lib/store.js';
import {
    confirmed,
    problemsAbout,
    serversHealth,
    serverState,
    serverStates,
} from '../lib/summary.js';
import {Empty, ListResult, PageHeader, Pending, Section} from '../components/page.js';
import {ProblemSection} from '../components/problem.js';
import {statusColumn, Table} from '../components/table.js';
import {Age, NodeLink} from '../components/text.js';

const AUTOPILOT_STATE = '/v1/operator/autopilot/state';
const MEMBERS = '/v1/agent/members';

/** The names of the gossip statuses, indexed by their number in the API. */
const MEMBER_STATES = ['none', 'alive', 'leaving', 'left', 'failed'];

export const clusterPage = {
    title: () => 'Cluster',
    // The agent endpoints cannot report on a remote datacenter.
    polls: () => remoteDatacenter ? [AUTOPILOT_STATE] : [AUTOPILOT_STATE, MEMBERS],
    View: ({search}) => html`
        <${PageHeader} title="Cluster" docs="concepts/architecture.md"/>
        <${ProblemSection} problems=${serverProblems()}/>
        <${Section} title="Servers"><${Servers} search=${search}/><//>
        ${!remoteDatacenter && html`<${Section} title="Agents"><${Agents} search=${search}/><//>`}`,
};

/** The failure of a server that ran services is a problem of its node. */
const serverProblems = () => [
    ...problemsAbout('servers'),
    ...problemsAbout('node').filter(problem => serverState(problem.Name)),
];

function Servers({search}) {
    const result = query(AUTOPILOT_STATE);
    if (hasNoLeader() && serverStates().length === 0) {
        return html`<${Empty}>The state of the servers is unknown.<//>`;
    }
    // Only the leader knows the details. After an error, the previous response would be misleading.
    if (hasNoLeader()) {
        return html`
            <${Table} name="Servers" columns=${LEADERLESS_COLUMNS} rowKey=${row => row.Name}
                rows=${serverStates().filter(row => matches(search, searchableServer(row)))}/>`;
    }
    if (!result.data || result.error) {
        return html`<${Pending} result=${result}/>`;
    }
    const {FailureTolerance} = healthSummary()?.Totals ?? result.data;
    const servers = Object.values(result.data.Servers);
    const lastIndex = Math.max(...servers.map(server => server.LastIndex));
    const rows = servers
        .filter(server => matches(search, searchableServer(server)))
        .map(server => ({...server, lag: lastIndex - server.LastIndex}))
        .sort((one, other) => one.Name.localeCompare(other.Name));
    return html`
        <p class="subtitle">
            ${`${serversHealth().detail}. `}
            ${FailureTolerance > 0
                ? `The cluster can tolerate the failure of ${plural(FailureTolerance, 'server')}.`
                : 'The cluster loses quorum if a healthy server fails.'}
        </p>
        <${Table} name="Servers" columns=${SERVER_COLUMNS} rows=${rows} rowKey=${row => row.ID}/>`;
}

const UNKNOWN = html`<span class="muted">Unknown</span>`;

/** A negative duration means that the server has not responded to the current leader. */
const hasResponded = server => !server.LastContact.startsWith('-');

const nameColumn = label => ({
    label,
    class: 'name-cell',
    width: '2fr',
    sortKey: row => row.Name,
    cell: row => html`<${NodeLink} name=${row.Name} primary/>`,
});

function lastContact(server) {
    if (server.Status === 'leader') {
        return null;
    }
    return hasResponded(server) ? `${withWholeSeconds(server.LastContact)} ago` : UNKNOWN;
}

/** A server that only Autopilot considers unhealthy is a nonvoter or has just fallen behind. */
function serverStatus({Name, Healthy = true}) {
    return serverState(Name)?.Problem ? 'critical' : confirmed(Healthy ? 'passing' : 'unknown');
}

const searchableServer = server => ({
    text: [server.Name, server.Address, server.Problem],
    labels: server.Status,
    is: serverStatus(server),
    node: server.Name,
});

const LEADERLESS_COLUMNS = [
    statusColumn(serverStatus),
    nameColumn('Server'),
    {label: 'Problem', class: 'wide-cell', width: '4fr', cell: row => sanitize(row.Problem)},
];

const SERVER_COLUMNS = [
    statusColumn(serverStatus),
    nameColumn('Server'),
    {label: 'Role', sortKey: server => server.Status, cell: server => capitalize(server.Status)},
    {
        label: 'Address',
        class: 'code',
        sortKey: server => server.Address,
        cell: server => sanitize(server.Address),
    },
    {
        label: 'Log lag',
        labelOnPhone: true,
        sortKey: server => server.lag,
        cell: server => hasResponded(server) ? plural(server.lag, 'entry', 'entries') : UNKNOWN,
    },
    {label: 'Last contact', labelOnPhone: true, cell: lastContact},
    {
        label: 'Duration',
        labelOnPhone: true,
        cell: server => html`<${Age} time=${server.StableSince} fallback=${UNKNOWN}/>`,
    },
];

function toAgentRow({Name, Addr, Port, Status, Tags}) {
    const state = MEMBER_STATES[Status];
    return {
        Name,
        state,
        status: {alive: 'passing', failed: 'critical'}[state] ?? 'unknown',
        type: Tags.role === 'consul' ? 'Server' : 'Client',
        address: formatAddress(Addr, Port),
        version: sanitize(Tags.build?.split(':').findLast(Boolean)),
    };
}

const searchableAgent = ({Name, state, status, type, address, version}) =>
    ({text: [Name, address, version], labels: [state, type], is: status, node: Name});

const Agents = ({search}) => html`
    <${ListResult} result=${query(MEMBERS)} items="agents" resource="node" empty="No agents.">
        ${members => html`
            <${Table} name="Agents" columns=${AGENT_COLUMNS} rowKey=${row => row.Name}
                rows=${members.map(toAgentRow)
                    .filter(row => matches(search, searchableAgent(row)))}/>`}
    <//>`;

const AGENT_COLUMNS = [
    statusColumn(agent => agent.status),
    nameColumn('Agent'),
    {label: 'Type', sortKey: agent => agent.type, cell: agent => agent.type},
    {
        label: 'Address',
        class: 'code',
        sortKey: agent => agent.address,
        cell: agent => agent.address,
    },
    {label: 'Gossip state', sortKey: agent => agent.state, cell: agent => capitalize(agent.state)},
    {label: 'Version', width: '3fr', sortKey: agent => agent.version, cell: agent => agent.version},
];
