// The start page: cluster health, totals, current problems and recent changes.
import {url} from '../lib/api.js';
import {config} from '../lib/config.js';
import {
    firstLine,
    formatDuration,
    formatNumber,
    nameList,
    plural,
    sanitize,
} from '../lib/format.js';
import {
    HAPROXY_REPORTS,
    haproxyReports,
    isReporting,
    reportStatus,
} from '../lib/haproxy-reports.js';
import {html} from '../lib/html.js';
import {matches} from '../lib/search.js';
import {mostUrgent, problemStatus} from '../lib/status.js';
import {healthSummary, query} from '../lib/store.js';
import {
    confirmed,
    problemsAbout,
    serversHealth,
    serverStates,
    serviceStates,
} from '../lib/summary.js';
import {historyPaths, RecentChanges} from '../components/change-list.js';
import {Copyable} from '../components/copy.js';
import {DocsLink} from '../components/docs.js';
import {DATACENTERS} from '../components/layout.js';
import {Empty, FilteredNotice, Loading, Notice, PageHeader} from '../components/page.js';
import {ProblemSection} from '../components/problem.js';
import {Status} from '../components/status.js';
import {FAILING_NODE_CHECKS, unhealthyNodes} from './nodes.js';

const historyLimit = search => search ? 2_000 : 200;
const historyPath = search => `/v1/health/history?elections&states&limit=${historyLimit(search)}`;

const otherDatacenters = () => query(DATACENTERS).data?.slice(1) ?? [];
const leaderPath = datacenter => url`/v1/status/leader?dc=${datacenter}`;

export const overviewPage = {
    title: () => 'Overview',
    watches: ({search}) =>
        [...historyPaths(historyPath(search)), FAILING_NODE_CHECKS, HAPROXY_REPORTS],
    polls: () => otherDatacenters().map(leaderPath),
    View: Overview,
};

function Overview({search}) {
    const summary = healthSummary();
    if (!summary) {
        return html`<${PageHeader} title="Overview"/><${Loading}/>`;
    }
    const isEmpty = summary.Leader && summary.Complete && summary.Services === 0
        && !config.readOnly;
    return html`
        <${PageHeader} title=${headline(summary)} status=${problemStatus(summary)}
            current=${!summary.Leader} docs="concepts/health.md#health-summary"/>
        ${summary.Complete === false && html`<${FilteredNotice} items="problems"/>`}
        ${otherDatacenters().map(name => html`<${DatacenterError} key=${name} name=${name}/>`)}
        <div class="overview">
            ${summary.Totals && html`<${Totals} summary=${summary}/>`}
            ${isEmpty && html`<${GettingStarted}/>`}
            <${Problems} problems=${summary.Problems} search=${search}/>
        </div>
        <${RecentChanges} path=${historyPath(search)} search=${search}/>`;
}

// If the state is unknown, problems may exist that the token cannot see, so the headline must not
// be reassuring.
const headline = ({State, Message}) =>
    State === 'unknown' ? 'Cluster health is unknown' : firstLine(Message);

const searchable = problem => ({
    text: [
        problem.Title,
        problem.Detail,
        problem.Services,
        problem.Causes.map(cause => [cause.Node, cause.Instances, firstLine(cause.Output)]),
    ],
    is: problemStatus(problem),
    node: [problem.Nodes, problem.Causes.map(cause => cause.Node)],
});

function Problems({problems, search}) {
    const matching = problems.filter(problem => !search || matches(search, searchable(problem)));
    return html`<${ProblemSection} problems=${matching}/>`;
}

function DatacenterError({name}) {
    const {error} = query(leaderPath(name));
    return error ? html`
        <${Notice} status="warning">
            Datacenter ${sanitize(name)} is unreachable: ${sanitize(error.message)}
        <//>` : null;
}

const GettingStarted = () => html`
    <${Empty}>
        <p>Register your first service:</p>
        <${Copyable} text="registry services register -name=web -port=8080"/>
        <${DocsLink} page="guides/register-services.md">How to register services<//>
    <//>`;

/** The label that follows a count of services or nodes, by status, as in "2 down". */
const SERVICE_WORDS = {critical: 'down', warning: 'degraded', maintenance: 'in maintenance'};
const NODE_WORDS = {critical: 'failing', warning: 'failing', maintenance: 'in maintenance'};

function Totals({summary}) {
    const {Instances, PassingInstances, Nodes, Servers, HealthyServers} = summary.Totals;
    // The totals count only the services and nodes that the token can read.
    const allClear = summary.Complete && summary.Leader
        ? {status: 'passing', detail: 'All healthy'}
        : {status: 'unknown', detail: summary.Leader ? 'Visible to you' : 'Health unknown'};
    const describe = (statuses, words) => {
        const counts = [...Map.groupBy(statuses, status => words[status])]
            .map(([word, group]) => `${group.length} ${word}`);
        return counts.length > 0
            ? {status: mostUrgent(statuses), detail: counts.join(', ')}
            : allClear;
    };
    // A node that has left is still a problem, but is not part of the total.
    const nodeStatuses = [...unhealthyNodes().values()]
        .filter(node => !node.problems.some(problem => problem.Kind === 'node_left'))
        .map(node => node.status);
    const shortfall = (count, text) =>
        ({status: 'warning', detail: `${formatNumber(count)} ${text}`});
    const instances = PassingInstances < Instances
        ? shortfall(Instances - PassingInstances, 'not passing')
        : allClear;
    const allAvailable = summary.Leader ? {status: 'passing', detail: 'All available'} : allClear;
    const servers = HealthyServers < Servers
        ? {status: serversHealth().status, detail: `${Servers - HealthyServers} unavailable`}
        : allAvailable;
    return html`
        <div class="totals">
            <${Total} label="Services" href="#/services" value=${summary.Services}
                ...${describe(serviceStates().map(problemStatus), SERVICE_WORDS)}/>
            <${Total} label="Instances" href="#/services" value=${Instances} ...${instances}/>
            <${Total} label="Nodes" href="#/nodes" value=${Nodes}
                ...${describe(nodeStatuses, NODE_WORDS)}/>
            <${Total} label="Servers" href="#/cluster" value=${Servers} ...${servers}
                current=${!summary.Leader}/>
            <${LoadBalancers} summary=${summary}/>
            <${LastBackup}/>
            <${FailureTolerance} summary=${summary}/>
        </div>`;
}

function LoadBalancers({summary}) {
    const reports = haproxyReports().filter(isReporting);
    const statuses = [
        ...reports.map(report => reportStatus(report)),
        ...problemsAbout('haproxy').map(problemStatus),
    ];
    const {data, error} = query(HAPROXY_REPORTS);
    let none = summary.Complete ? 'None reporting' : 'Visible to you';
    if (data === undefined && error?.status !== 403) {
        none = error ? 'Reports unavailable' : 'Loading…';
    }
    return html`
        <${Total} label="Load balancers" href="#/haproxy" value=${summary.Totals.LoadBalancers}
            status=${statuses.length > 0 ? mostUrgent(statuses) : 'unknown'}
            detail=${nameList(reports.map(report => report.node), 2) || none}/>`;
}

function LastBackup() {
    const timeOf = server => Date.parse(server.LastSnapshot);
    const [latest] =
        serverStates().filter(timeOf).sort((one, other) => timeOf(other) - timeOf(one));
    const failing = serverStates().find(server => server.SnapshotsFailing);
    let state = {status: 'unknown', detail: 'None reported'};
    if (failing) {
        state = {status: 'warning', detail: `Failing on ${sanitize(failing.Name)}`};
    } else if (latest) {
        state = {status: confirmed('passing'), detail: `Saved by ${sanitize(latest.Name)}`};
    }
    const age = latest && html`${formatDuration(Date.now() - timeOf(latest))} <small>ago</small>`;
    return html`<${Total} label="Last backup" href="#/cluster" text=${age ?? '–'} ...${state}/>`;
}

function FailureTolerance({summary}) {
    const {Leader, disconnected, Totals: {FailureTolerance: tolerance}} = summary;
    let state = {status: 'passing', detail: `${plural(tolerance, 'server')} can fail`};
    if (disconnected) {
        state = {status: 'unknown', detail: 'Health unknown', text: '–'};
    } else if (!Leader) {
        state = {status: 'critical', detail: 'No leader', current: true};
    } else if (tolerance === 0) {
        state = {status: 'warning', detail: 'No spare server'};
    }
    return html`
        <${Total} label="Failure tolerance" href="#/cluster" value=${Leader ? tolerance : 0}
            ...${state}/>`;
}

const Total = ({label, href, value, text, status, detail, current}) => html`
    <a class="total card ${current ? 'current' : ''}" href=${href}>
        <span class="total-label">${label}</span>
        <span class="total-value">${text ?? formatNumber(value)}</span>
        <span class="total-detail"><${Status} status=${status}/>${detail}</span>
    </a>`;
