// The source of the current statuses on all pages. They come from the health summary, in which the
// servers group the problems by cause and write their texts.
import {formatNumber, plural} from './format.js';
import {combinedStatus, mostUrgent, problemStatus, SERVERS_SERVICE} from './status.js';
import {healthSummary} from './store.js';

/** Turns "passing" into "unknown" unless a leader confirms it, because no failure is recorded. */
export function confirmed(status) {
    const {Leader, Totals} = healthSummary() ?? {};
    return status === 'passing' && !(Leader && Totals) ? 'unknown' : status;
}

const allProblems = () => healthSummary()?.Problems ?? [];

/** Returns the key of a service name. Service names are case-insensitive. */
export const serviceKey = name => name.toLowerCase();

/** Returns the problems of a node or, if `subject` is "haproxy", of the HAProxy on that node. */
export const problemsOf = (subject, node) =>
    allProblems().filter(problem => problem.Subject === subject && problem.Name === node);

export const problemsAbout = subject =>
    allProblems().filter(problem => problem.Subject === subject);

export const problemsInvolving = node => allProblems()
    .filter(problem => problem.Nodes?.some(name => name.toLowerCase() === node.toLowerCase()));

const problemsByNode = new WeakMap();

/**
 * Returns the problems that determine the status of each node, by name. These exclude the problems
 * of a single service or HAProxy, and unavailable servers, which have a {@link serverState}.
 */
export function nodeProblems() {
    const problems = allProblems();
    if (!problemsByNode.has(problems)) {
        const byNode = new Map();
        const counts = ({ID, Subject, Name}) => Subject === 'node' || (!Name && ID !== 'servers');
        for (const problem of problems.filter(counts)) {
            problem.Nodes?.forEach(node => byNode.set(node, [...byNode.get(node) ?? [], problem]));
        }
        problemsByNode.set(problems, byNode);
    }
    return problemsByNode.get(problems);
}

export const affects = (problem, service) => service === SERVERS_SERVICE
    ? problem.Subject === 'servers'
    : problem.Services?.some(name => serviceKey(name) === serviceKey(service));

export const problemsAffecting = service =>
    allProblems().filter(problem => affects(problem, service));

/** Returns the most urgent status of the problems, or "passing" if there are none. */
export const worstStatus = problems => mostUrgent(problems.map(problemStatus));

export const criticalProblemCount = () =>
    allProblems().filter(problem => problemStatus(problem) === 'critical').length;

/** Returns the states of the services that are not healthy, including those without instances. */
export const serviceStates = () => healthSummary()?.ServiceStates ?? [];

const statesByKey = new WeakMap();

/** Returns the state of a service, or undefined if it is healthy. */
export function serviceState(name) {
    const states = serviceStates();
    if (!statesByKey.has(states)) {
        statesByKey.set(states, new Map(states.map(state => [serviceKey(state.Name), state])));
    }
    return statesByKey.get(states).get(serviceKey(name));
}

export const serverStates = () => healthSummary()?.ServerStates ?? [];

/** Returns the state of the server on a node, or undefined if the node is not a server. */
export const serverState = node => serverStates().find(server => server.Name === node);

/** Returns the status of the servers as a group, and its description. */
export function serversHealth() {
    const {Leader, Totals, disconnected} = healthSummary() ?? {};
    if (!Totals || disconnected) {
        return {status: 'unknown', detail: 'Unknown'};
    }
    const {Servers, HealthyServers} = Totals;
    const status = HealthyServers < Servers ? 'warning' : 'passing';
    return {
        status: Leader ? status : 'critical',
        detail: `${HealthyServers} of ${plural(Servers, 'server')} available`,
    };
}

/**
 * Returns the status of a service and its description. The summary omits a healthy service, but
 * also one that the token cannot read or that has only just failed. A missing state is therefore
 * unknown unless the caller has seen that all checks pass.
 */
export function serviceHealth(name, instanceCount, allChecksPass) {
    if (name === SERVERS_SERVICE) {
        return serversHealth();
    }
    const state = serviceState(name);
    const status = state || allChecksPass ? confirmed(problemStatus(state)) : 'unknown';
    const instances = plural(instanceCount, 'instance');
    const detail = status === 'passing'
        ? `${formatNumber(instanceCount)} of ${instances} passing`
        : `${instances}, health unknown`;
    return {status, detail: state?.Detail ?? detail};
}

const serverStatus = node => serverState(node)?.Problem ? 'critical' : 'passing';

/** Returns the status of a node, given its node checks. Passing checks may be omitted. */
export const nodeStatus = (name, checks) => confirmed(mostUrgent(
    [combinedStatus(checks), worstStatus(nodeProblems().get(name) ?? []), serverStatus(name)],
));

/** Returns the status of an instance, given its own checks and those of its node. */
export const instanceStatus = (service, node, checks) => confirmed(mostUrgent(
    [combinedStatus(checks), service === SERVERS_SERVICE ? serverStatus(node) : 'passing'],
));
