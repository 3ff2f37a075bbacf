// The traffic view: how each HAProxy routes requests to the instances of a service.
import {formatAddress, formatTime, plural, sanitize} from '../lib/format.js';
import {
    backendState,
    backendStatus,
    haproxyReports,
    isUnavailable,
    reportedName,
    reportStatus,
} from '../lib/haproxy-reports.js';
import {html} from '../lib/html.js';
import {usePlaceState} from '../lib/place.js';
import {instanceHref} from '../lib/router.js';
import {combinedStatus, urgency} from '../lib/status.js';
import {confirmed, serviceKey} from '../lib/summary.js';
import {DocsLink} from './docs.js';
import {Notice, Section} from './page.js';
import {Status} from './status.js';
import {ExternalLink, Link, Name} from './text.js';

const INITIALLY_VISIBLE_TARGETS = 8;

/** The status and label for each state of an HAProxy server in a registry-haproxy report. */
const SERVER_STATES = new Map([
    ['up', ['passing', 'Up']],
    ['drained', ['maintenance', 'Draining']],
    ['down', ['critical', 'Down in HAProxy']],
    ['missing', ['warning', 'Missing in HAProxy']],
    ['extra', ['warning', 'Not in the catalog']],
    ['skipped', ['warning', 'Skipped']],
]);

export function describeServerState(state, reason) {
    const [status, label] = SERVER_STATES.get(state) ?? ['unknown', state];
    return {status: confirmed(status), label: reason ? `${label} (${reason})` : label};
}

/**
 * A diagram for each HAProxy backend that routes requests to the service.
 *
 * @param {{service: string, entries: object[]}} props `entries` are as in /v1/health/service
 */
export function Traffic({service, entries}) {
    const diagrams = haproxyReports().flatMap(report => report.services
        .filter(backend => serviceKey(backend.service) === serviceKey(service))
        .map(backend => html`
            <${BackendTraffic} key=${`${report.key} ${backend.key}`} report=${report}
                backend=${backend} entries=${backend.datacenter ? [] : entries}/>`));
    const controls = html`<${DocsLink} page="reference/web-ui.md#traffic-view">About this view<//>`;
    return diagrams.length > 0
        && html`<${Section} title="Traffic" controls=${controls}>${diagrams}<//>`;
}

/** Returns the backend's servers and the instances that it excludes, largest share first. */
function targetsOf(backend, entries) {
    const weightOf = server => server.state === 'up' ? server.weight : 0;
    const totalWeight = backend.servers.reduce((sum, server) => sum + weightOf(server), 0);
    const excluded = new Set(backend.excluded);
    const targets = new Map();
    const add = (name, address, state, {reason, share = 0}) => {
        const description = backend.failingServers.includes(name)
            ? {status: 'warning', label: 'Up, but requests fail'}
            : describeServerState(state, reason);
        targets.set(name, {name, address, share, ...description});
    };
    backend.servers.forEach(server => add(server.instance, server.address, server.state, {
        share: totalWeight && weightOf(server) / totalWeight,
    }));
    backend.differences.forEach(({server, address, state, reason}) =>
        add(server, address, state, {reason}));
    for (const entry of entries) {
        const {Node, Service} = entry;
        const name = reportedName(Node.Node, Service.ID);
        const status = combinedStatus(entry.Checks);
        if (!targets.has(name) && excluded.has(name)) {
            const address = formatAddress(Service.Address || Node.Address, Service.Port);
            const label = status === 'passing' ? 'Not in use' : `Excluded: ${status}`;
            targets.set(name, {name, address, status: confirmed(status), share: 0, label});
        }
        if (targets.has(name)) {
            targets.get(name).href = instanceHref(Service.Service, Node.Node, Service.ID);
        }
    }
    return [...targets.values()].sort((one, other) => other.share - one.share
        || urgency(one.status) - urgency(other.status) || one.name.localeCompare(other.name));
}

/** Describes in one phrase where a backend sends requests. */
export function describeBackend(backend) {
    const {up, instances, backup} = backend;
    if (up > 0) {
        // The report does not count the instances that their checks exclude.
        const state = backendState(backend);
        return state?.Healthy < state?.Instances
            ? `${plural(up, 'instance')} up`
            : `${up} of ${plural(instances, 'instance')} up`;
    }
    return backup ? `Failed over to ${sanitize(backup)}` : 'No instance available';
}

function BackendTraffic({report, backend, entries}) {
    const status = report.running ? backendStatus(backend) : 'unknown';
    return html`
        <div class="traffic card ${report.running ? '' : 'stale'}">
            <div class="traffic-header">
                <h3>
                    <${Status} status=${reportStatus(report, backend)}/>
                    <${Link} href="#/haproxy" text="HAProxy on ${report.node}"/>
                </h3>
                <${ExternalLink} href=${report.statsPage}>HAProxy statistics<//>
            </div>
            ${!report.running && html`
                <${Notice} status="warning">
                    registry-haproxy has stopped reporting. This is its last report,
                    from ${formatTime(report.reportedAt)}.
                <//>`}
            ${backend.stale && html`
                <${Notice} status="warning">
                    The catalog has no healthy instance, so HAProxy keeps the last known instances.
                <//>`}
            ${backend.detailsOmitted
                ? html`
                    <${Backend} backend=${backend} status=${status}/>
                    <p class="footnote">
                        This HAProxy has too many instances to report each one. To list them,
                        run <code>registry-haproxy status</code> on <${Name} text=${report.node}/>.
                    </p>`
                : html`
                    <${Diagram} report=${report} backend=${backend} status=${status}
                        entries=${entries}/>`}
        </div>`;
}

function Diagram({report, backend, status, entries}) {
    const [expanded, setExpanded] = usePlaceState(`traffic ${report.key} ${backend.key}`, false);
    const allTargets = targetsOf(backend, entries);
    const targets = expanded ? allTargets : allTargets.slice(0, INITIALLY_VISIBLE_TARGETS);
    const routes = backend.routes.length > 0 ? backend.routes : [undefined];
    return html`
        <div class="diagram">
            <ul class="routes" aria-label="Routes">
                ${routes.map(route => html`<li><${Route} route=${route}/></li>`)}
            </ul>
            <${Connectors} shares=${routes.map(() => backend.up > 0 ? 0.2 : 0)} converging/>
            <${Backend} backend=${backend} status=${status}/>
            <${Connectors} shares=${targets.map(target => target.share)}/>
            <ul class="targets" aria-label="Instances">
                ${targets.map(target => html`
                    <li key=${target.name}><${Target} target=${target}/></li>`)}
            </ul>
        </div>
        ${targets.length < allTargets.length && html`
            <div class="show-more">
                <button type="button" onClick=${() => setExpanded(true)}>
                    Show all ${allTargets.length} instances
                </button>
            </div>`}`;
}

/**
 * Curves that connect the backend to a column of rows of equal height. The width of a curve shows
 * its share of the traffic, and a curve without traffic is dashed.
 */
function Connectors({shares, converging}) {
    const curve = (share, row) => {
        const y = (row + 0.5) / shares.length * 100;
        const [from, to] = converging ? [y, 50] : [50, y];
        return html`
            <path d="M0 ${from}C50 ${from} 50 ${to} 100 ${to}" class=${share > 0 ? null : 'idle'}
                stroke-width=${1.5 + share * 7}/>`;
    };
    return html`
        <div class="connectors" aria-hidden="true">
            <svg viewBox="0 0 100 100" preserveAspectRatio="none">${shares.map(curve)}</svg>
        </div>`;
}

function Route({route}) {
    if (!route) {
        return html`
            <div class="box">
                <b>No generated route</b>
                <small>Used by your own HAProxy configuration or as a backup</small>
            </div>`;
    }
    const {frontend, bind, hosts, paths} = route;
    const urls = hosts.flatMap(host => paths.map(path => host + path));
    return html`
        <div class="box">
            ${urls.map(text => html`<b><${Name} text=${text}/></b>`)}
            ${urls.length === 0 && html`<b>Default route</b>`}
            <small><${Name} text="Frontend ${frontend} on ${bind.join(', ')}"/></small>
        </div>`;
}

const errorPercent = backend => isUnavailable(backend) ? 100 : backend.failedPercent;

/** Formats the error rate, which registry-haproxy rounds down. */
export function formatErrorRate(backend) {
    const percent = errorPercent(backend);
    if (percent === 0) {
        return '< 1%';
    }
    return percent < 100 ? `≥ ${percent}%` : '100%';
}

const Backend = ({backend, status}) => html`
    <div class="box backend ${status}">
        <b>Backend <${Name} text=${backend.key}/></b>
        <span>${describeBackend(backend)}</span>
        <span class="error-rate ${errorPercent(backend) > 0 ? 'elevated' : ''}">
            Error rate <b>${formatErrorRate(backend)}</b>
        </span>
    </div>`;

function formatShare(share) {
    return share > 0 && share < 0.01 ? '< 1%' : `${Math.round(share * 100)}%`;
}

const Target = ({target: {name, href, address, status, label, share}}) => html`
    <div class="box target">
        <${Status} status=${status}/>
        <div>
            <b>${href ? html`<${Link} href=${href} text=${name}/>` : sanitize(name)}</b>
            <small>${[label, address].filter(Boolean).map(sanitize).join(' · ')}</small>
        </div>
        <span class="share ${share > 0 ? '' : 'muted'}">
            ${formatShare(share)}<span class="visually-hidden"> of the traffic</span>
        </span>
    </div>`;
