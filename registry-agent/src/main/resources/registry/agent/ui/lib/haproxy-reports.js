// Parses the status reports that registry-haproxy publishes in the KV store.
import {decodeBase64, decodeUtf8} from './encoding.js';
import {plural} from './format.js';
import {mostUrgent, problemStatus} from './status.js';
import {query} from './store.js';
import {
    affects,
    confirmed,
    problemsOf,
    serviceState,
    worstStatus,
} from './summary.js';

export const REPORT_PREFIX = 'registry-haproxy/';
export const HAPROXY_REPORTS = `/v1/kv/${REPORT_PREFIX}?recurse`;

/** The fields of a report, with their defaults. An array contains the template of its items. */
const REPORT_TEMPLATE = {
    node: '',
    reportedAt: '',
    inSync: false,
    problem: '',
    lastError: '',
    lastErrorAt: '',
    reloads: 0,
    lastReloadAt: '',
    statsPage: '',
    omittedServices: 0,
    services: [{
        key: '',
        service: '',
        datacenter: '',
        backup: '',
        instances: 0,
        up: 0,
        down: 0,
        drained: 0,
        stale: false,
        failedPercent: 0,
        failureImpact: '',
        failingServers: [''],
        differences: [{server: '', address: '', state: '', reason: ''}],
        omittedDifferences: 0,
        routes: [{frontend: '', bind: [''], hosts: [''], paths: ['']}],
        servers: [{instance: '', address: '', state: '', weight: 0}],
        excluded: [''],
        detailsOmitted: false,
    }],
};

/** Replaces values of the wrong type with defaults, because any KV writer can forge a report. */
function conform(template, value) {
    if (Array.isArray(template)) {
        return Array.isArray(value) ? value.map(item => conform(template[0], item)) : [];
    }
    if (typeof template === 'object') {
        return Object.fromEntries(Object.entries(template)
            .map(([name, field]) => [name, conform(field, value?.[name])]));
    }
    return typeof value === typeof template ? value : template;
}

function parseJson(text) {
    try {
        return JSON.parse(text);
    } catch {
        return {problem: 'The report is not valid JSON'};
    }
}

/** The limits on what the page decodes. They are enough for 40 reports of 500 services each. */
const MAX_REPORTS = 1000;
const MAX_VALUES = 1_000_000;
const MAX_BACKENDS = 500;

/** Parses a report, and deducts its number of JSON values from `remaining.values`. */
function parseWithin(remaining, value) {
    const text = remaining.values > 0 ? decodeUtf8(decodeBase64(value)) : '';
    // An object counts with the fields that conform() may add.
    remaining.values -= text ? text.split(',').length + 4 * text.split('{').length : 0;
    const json = remaining.values > 0 ? parseJson(text) : undefined;
    return json === undefined || json?.services?.length > MAX_BACKENDS
        ? {problem: 'The reports are too large to show'}
        : json;
}

function parseReport({Key, Value, Session, ModifyIndex}, remaining) {
    const json = parseWithin(remaining, Value);
    const report = conform(REPORT_TEMPLATE, json);
    const node = report.node || Key.split('/')[1];
    return {
        ...report,
        node,
        services: report.services.map(backend => ({...backend, node})),
        key: Key,
        index: ModifyIndex,
        // registry-haproxy holds a lock on its report for as long as it runs.
        running: Boolean(Session),
        expiringCertificates: Object.entries(Object(json?.expiringCertificates)),
    };
}

const parsedReports = new WeakMap();

/** Returns the reports. The page must watch {@link HAPROXY_REPORTS}. */
export function haproxyReports() {
    const pairs = query(HAPROXY_REPORTS).data ?? [];
    if (!parsedReports.has(pairs)) {
        const remaining = {values: MAX_VALUES};
        // As on the servers, running load balancers come first, and then older keys. A key that
        // has never been locked is a copy, for example from another cluster.
        const reports = pairs
            .filter(pair => pair.LockIndex > 0)
            .toSorted((a, b) => !a.Session - !b.Session || a.CreateIndex - b.CreateIndex)
            .slice(0, MAX_REPORTS)
            .map(pair => parseReport(pair, remaining));
        parsedReports.set(pairs, reports.sort((a, b) => a.key < b.key ? -1 : 1));
    }
    return parsedReports.get(pairs);
}

/** Returns whether a report is current. Its lock can outlast the process that wrote it. */
export const isReporting = ({running, node}) => running && !problemsOf('haproxy', node)
    .some(({Kind}) => ['haproxy_not_reporting', 'haproxy_stopped'].includes(Kind));

/** Returns whether a backend has neither an instance nor a backup that can serve requests. */
export const isUnavailable = ({up, backup}) => up === 0 && !backup;

export const differsFromCatalog = ({differences, stale}) => differences.length > 0 || stale;

const MAX_REPORTED_NAME_LENGTH = 80;
const ESCAPES = {'\n': '\\n', '\r': '\\r', '\t': '\\t', '\\': '\\\\'};

/** Returns the escaped and truncated name of an instance. See HaproxyReport.instanceName. */
export function reportedName(node, id) {
    const name = `${node}/${id}`;
    const shown = name.slice(0, MAX_REPORTED_NAME_LENGTH).replace(/[^ -~]|\\/g, unit =>
        ESCAPES[unit] ?? `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
    return name.length > MAX_REPORTED_NAME_LENGTH ? `${shown}… (${name.length} characters)` : shown;
}

/** Returns whether a backend selects any of the unhealthy instances of its service. */
export function selectsUnhealthy({servers, excluded, drained, detailsOmitted}, state) {
    const selected = new Set([...servers.map(server => server.instance), ...excluded]);
    const unhealthy = new Set(state.Causes
        .flatMap(({Node, Instances}) => Instances.map(id => reportedName(Node, id))));
    // The summary lists a limited number of causes.
    const hasUnlisted = unhealthy.size < state.Instances - state.Healthy;
    return detailsOmitted || !selected.isDisjointFrom(unhealthy)
        || (hasUnlisted && excluded.length + drained > 0);
}

/** Returns whether a backend has no instance that it should use, or its requests fail. */
const hasOutage = (backend, state) =>
    isUnavailable(backend) || backend.stale || backend.failureImpact === 'outage'
    || (state.Healthy === 0 && backend.up > 0 && differsFromCatalog(backend));

/**
 * Returns the state of a backend whose service is down. The outage of one backend makes its service
 * down, but at most degrades the other backends.
 */
export function stateInOutage(backend, state, hasOwnFailure) {
    if (hasOutage(backend, state)) {
        return state;
    }
    const {Name, Healthy, Instances} = state;
    const degraded = {...state, State: 'degraded', Title: 'This backend is degraded'};
    if (Healthy === Instances) {
        return hasOwnFailure ? {...degraded, Detail: ''} : undefined;
    }
    const Detail = `${Name} has ${Healthy} of ${plural(Instances, 'instance')} passing`;
    return {...degraded, Detail};
}

/** Returns the state of a backend's service, unless only instances of other backends cause it. */
export function backendState(backend) {
    const state = backend.datacenter ? undefined : serviceState(backend.service);
    const hasOwnFailure = backend.up === 0 || backend.failedPercent > 0
        || differsFromCatalog(backend);
    if (!state || !(hasOwnFailure || selectsUnhealthy(backend, state))) {
        return undefined;
    }
    return state.State === 'down' ? stateInOutage(backend, state, hasOwnFailure) : state;
}

/**
 * Returns the status of a backend. The health summary determines how severe a problem is, and the
 * report only shows whether this backend takes part in it.
 */
export function backendStatus(backend) {
    const {node, service, up, failedPercent} = backend;
    const status = confirmed(mostUrgent([
        problemStatus(backendState(backend)),
        worstStatus(problemsOf('haproxy', node).filter(problem => affects(problem, service))),
    ]));
    if (up === 0 || failedPercent > 0 || differsFromCatalog(backend)) {
        return status === 'passing' ? 'unknown' : status;
    }
    return status === 'critical' ? 'warning' : status;
}

/**
 * Returns the status of an HAProxy. A backend counts only if it is unavailable or differs from the
 * catalog, because a degraded service is not a problem of its load balancer. If `backend` is given,
 * other backends and their problems are ignored.
 */
export function reportStatus(report, backend) {
    const own = worstStatus(problemsOf('haproxy', report.node)
        .filter(problem => !backend || affects(problem, backend.service)));
    const failing = (backend ? [backend] : report.services)
        .filter(each => isUnavailable(each) || differsFromCatalog(each));
    const statuses = report.running ? failing.map(backendStatus) : ['unknown'];
    return confirmed(mostUrgent([own, ...statuses]));
}
