// The status that each registry-haproxy process reports.
import {formatTime, plural} from '../lib/format.js';
import {
    backendState,
    backendStatus,
    differsFromCatalog,
    HAPROXY_REPORTS,
    haproxyReports,
    isReporting,
    REPORT_PREFIX,
    reportStatus,
} from '../lib/haproxy-reports.js';
import {html} from '../lib/html.js';
import {deleteKeyCommand, kvTransaction} from '../lib/kv.js';
import {matches} from '../lib/search.js';
import {hasNoLeader, query} from '../lib/store.js';
import {problemsOf} from '../lib/summary.js';
import {Action} from '../components/action.js';
import {DocsLink} from '../components/docs.js';
import {Empty, ListResult, Notice, PageHeader, Section} from '../components/page.js';
import {ProblemList} from '../components/problem.js';
import {Status} from '../components/status.js';
import {statusColumn, Table} from '../components/table.js';
import {ExternalLink, Name, ServiceLink} from '../components/text.js';
import {describeBackend, describeServerState, formatErrorRate} from '../components/traffic.js';

export const haproxyPage = {
    title: () => 'HAProxy',
    watches: () => [HAPROXY_REPORTS],
    View: ({search}) => html`
        <${PageHeader} title="HAProxy" docs="reference/haproxy.md"/>
        <${ListResult} result=${reportsResult()} items="HAProxy reports" resource="key"
            name=${REPORT_PREFIX} empty=${html`<${NoReports}/>`}>
            ${reports => reports.map(report =>
                html`<${Report} key=${report.key} report=${report} search=${search}/>`)}
        <//>`,
};

function reportsResult() {
    const result = query(HAPROXY_REPORTS);
    return {...result, data: result.data && haproxyReports()};
}

const NoReports = () => html`
    <p>No HAProxy has reported its status. Run registry-haproxy next to each HAProxy.</p>
    <${DocsLink} page="guides/haproxy-setup.md">How to set up HAProxy<//>`;

function Report({report, search}) {
    const problems = problemsOf('haproxy', report.node);
    const nodeProblems = report.running ? [] : problemsOf('node', report.node);
    const title = html`<${Status} status=${reportStatus(report)}/><${Name} text=${report.node}/>`;
    const controls = report.running
        ? html`<${ExternalLink} href=${report.statsPage}>HAProxy statistics<//>`
        // Dismissing a problem also removes the report.
        : !hasNoLeader() && !problems.some(problem => problem.Dismissible)
            && html`<${RemoveReportAction} report=${report}/>`;
    return html`
        <${Section} title=${title} controls=${controls}>
            <${ProblemList} problems=${[...problems, ...nodeProblems]}/>
            ${report.running ? html`<${RunningReport} report=${report} search=${search}/>` : html`
                <${Empty}>
                    registry-haproxy is not running. Its last report is
                    from ${formatTime(report.reportedAt)}.
                <//>`}
        <//>`;
}

function RunningReport({report, search}) {
    const {inSync, reloads, lastReloadAt, lastError, lastErrorAt, services} = report;
    const matchesCatalog = inSync && !services.some(differsFromCatalog);
    const backends = services.filter(backend => matches(search, {
        text: [report.node, backend.key, backend.service, backendDetails(backend)],
        labels: describeBackend(backend),
        is: backendStatus(backend),
        node: report.node,
    }));
    return html`
        <p class="subtitle">
            ${!isReporting(report) && `Last report, from ${formatTime(report.reportedAt)}: `}
            ${matchesCatalog ? 'In sync with the catalog' : 'Differs from the catalog'}
            ${` · ${plural(reloads, 'reload')}`}
            ${lastReloadAt && `, the last at ${formatTime(lastReloadAt)}`}
        </p>
        ${report.expiringCertificates.map(([file, expiry]) => html`
            <${Notice} status="warning">
                The certificate <${Name} text=${file}/> expires at ${formatTime(expiry)}.
            <//>`)}
        ${services.length > 0
            ? html`<${Table} name="Backends" columns=${COLUMNS} rows=${backends}
                rowKey=${backend => backend.key}/>`
            : html`<${Empty}>This HAProxy has no backends.<//>`}
        ${report.omittedServices > 0 && html`
            <p class="footnote">The report omits ${plural(report.omittedServices, 'backend')}.</p>`}
        ${lastError && !report.problem && html`
            <p class="footnote">
                Last error, at ${formatTime(lastErrorAt)}: <${Name} text=${lastError}/>
            </p>`}`;
}

/** Lists the service's problem, the failing servers, and the differences from the catalog. */
function backendDetails(backend) {
    const {stale, failingServers, differences, omittedDifferences} = backend;
    const state = backendState(backend);
    const lines = [
        state && [state.Title, state.Detail].filter(Boolean).join(': '),
        stale && 'The catalog has no healthy instance, so HAProxy keeps the last known instances',
        ...failingServers.map(server => `${server}: Requests fail`),
        ...differences.map(({server, state, reason}) =>
            `${server}: ${describeServerState(state, reason).label}`),
        omittedDifferences > 0 && plural(omittedDifferences, 'more difference'),
    ];
    return lines.filter(Boolean);
}

const COLUMNS = [
    statusColumn(backendStatus),
    {
        label: 'Service',
        class: 'name-cell',
        width: '3fr',
        sortKey: backend => backend.service,
        cell: ({key, service}) => html`
            <${ServiceLink} name=${service} primary/>
            ${key !== service && html` <small>backend <${Name} text=${key}/></small>`}`,
    },
    {label: 'Instances', width: '3fr', sortKey: backend => backend.up, cell: describeBackend},
    {
        label: 'Draining',
        labelOnPhone: true,
        width: '100px',
        sortKey: backend => backend.drained,
        cell: backend => backend.drained,
    },
    {
        label: 'Error rate',
        labelOnPhone: true,
        width: '110px',
        sortKey: backend => backend.failedPercent,
        cell: formatErrorRate,
    },
    {
        label: 'Details',
        class: 'wide-cell',
        width: '6fr',
        cell: row => backendDetails(row).map(line => html`<div><${Name} text=${line}/></div>`),
    },
];

const RemoveReportAction = ({report: {key, index}}) => html`
    <${Action} label="Remove report" destructive
        command=${() => deleteKeyCommand(key, index)}
        run=${() => kvTransaction({Verb: 'delete-cas', Key: key, Index: index})}>
        Removes the stale status report. If registry-haproxy starts again, it publishes a new one.
    <//>`;
