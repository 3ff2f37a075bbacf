// The start page: cluster health, totals, current problems and recent changes.
import {url} from '../lib/api.js';
import {firstLine, formatNumber, plural, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {groupProblems} from '../lib/problems.js';
import {matches} from '../lib/search.js';
import {mostUrgent, problemStatus} from '../lib/status.js';
import {healthSummary, query} from '../lib/store.js';
import {RecentChanges} from '../components/change-list.js';
import {Copyable} from '../components/copy.js';
import {DocsLink} from '../components/docs.js';
import {DATACENTERS} from '../components/layout.js';
import {Empty, FilteredNotice, Loading, Notice, PageHeader, Section} from '../components/page.js';
import {ProblemCard} from '../components/problem.js';
import {Status} from '../components/status.js';
import {List} from '../components/table.js';

const HISTORY = '/v1/health/history?elections&limit=200';

const otherDatacenters = () => query(DATACENTERS).data?.slice(1) ?? [];
const leaderPath = datacenter => url`/v1/status/leader?dc=${datacenter}`;

export const overviewPage = {
    title: () => 'Overview',
    watches: () => [HISTORY],
    polls: () => otherDatacenters().map(leaderPath),
    View: Overview,
};

function Overview({search}) {
    const summary = healthSummary();
    if (!summary) {
        return html`<${PageHeader} title="Overview"/><${Loading}/>`;
    }
    const groups =
        groupProblems(summary.Problems).filter(group => matches(search, groupTerms(group)));
    const isEmpty = summary.Leader && summary.Complete && summary.Services === 0;
    return html`
        <${PageHeader} title=${headline(summary)} status=${problemStatus(summary)}
            docs="concepts/health.md#health-summary"/>
        ${summary.Complete === false && html`<${FilteredNotice} items="problems"/>`}
        ${otherDatacenters().map(name => html`<${DatacenterError} key=${name} name=${name}/>`)}
        ${summary.Totals && html`<${Totals} summary=${summary}/>`}
        ${isEmpty && html`<${GettingStarted}/>`}
        ${groups.length > 0 && html`
            <${Section} title="Problems">
                <${List} items=${groups}>
                    ${group => html`<${ProblemCard} key=${groupKey(group)} group=${group}/>`}
                <//>
            <//>`}
        <${RecentChanges} result=${query(HISTORY)} search=${search}/>`;
}

function headline({State, Message, Problems}) {
    if (State === 'unknown') {
        // Problems may exist that the token cannot see, so the headline must not be reassuring.
        return 'Cluster health is unknown';
    }
    const isRepeatedBelow = Problems.some(problem => problem.Message === Message);
    return firstLine(isRepeatedBelow ? Message.replace(/: .*/s, '') : Message);
}

const groupKey = ({problem}) => `${problem.Kind} ${problem.Name || problem.Message}`;

const groupTerms = ({problem, effects}) => [problem, ...effects].map(each =>
    [each.Message, `is:${problemStatus(each)}`, each.Causes.map(Object.values)]);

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
    const allClear = summary.Complete
        ? {status: 'passing', detail: 'All healthy'}
        : {status: 'unknown', detail: 'Visible to you'};
    const describe = (kind, words) => {
        const statuses = summary.Problems.filter(each => each.Kind === kind).map(problemStatus);
        const counts = [...Map.groupBy(statuses, status => words[status])]
            .map(([word, group]) => `${group.length} ${word}`);
        return counts.length > 0
            ? {status: mostUrgent(statuses), detail: counts.join(', ')}
            : allClear;
    };
    const shortfall = (count, text) =>
        ({status: 'warning', detail: `${formatNumber(count)} ${text}`});
    const instances = PassingInstances < Instances
        ? shortfall(Instances - PassingInstances, 'not passing')
        : allClear;
    const servers = HealthyServers < Servers
        ? shortfall(Servers - HealthyServers, 'unhealthy')
        : {status: 'passing', detail: 'All healthy'};
    return html`
        <div class="totals">
            <${Total} label="Services" href="#/services" value=${summary.Services}
                ...${describe('service', SERVICE_WORDS)}/>
            <${Total} label="Instances" href="#/services" value=${Instances} ...${instances}/>
            <${Total} label="Nodes" href="#/nodes" value=${Nodes}
                ...${describe('node', NODE_WORDS)}/>
            <${Total} label="Servers" href="#/cluster" value=${Servers} ...${servers}/>
            <${FailureTolerance} summary=${summary}/>
        </div>`;
}

function FailureTolerance({summary: {Leader, Totals: {FailureTolerance: tolerance}}}) {
    let state = {status: 'passing', detail: `${plural(tolerance, 'server')} can fail`};
    if (!Leader) {
        state = {status: 'critical', detail: 'No leader'};
    } else if (tolerance === 0) {
        state = {status: 'warning', detail: 'No server can fail'};
    }
    return html`
        <${Total} label="Failure tolerance" href="#/cluster" value=${Leader ? tolerance : 0}
            ...${state}/>`;
}

const Total = ({label, href, value, status, detail}) => html`
    <a class="total card" href=${href}>
        <span class="total-label">${label}</span>
        <span class="total-value">${formatNumber(value)}</span>
        <span class="total-detail"><${Status} status=${status}/>${detail}</span>
    </a>`;
