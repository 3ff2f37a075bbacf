// Groups the problems of the health summary by their common cause.
import {problemStatus, SERF_HEALTH} from './status.js';
import {healthSummary} from './store.js';

const isSameCheck = (one, other) => one.Node === other.Node && one.CheckID === other.CheckID;

/** Returns the node problems that together explain a problem completely, or an empty array. */
function rootCausesOf(problem, nodeProblems) {
    if (problem.Kind === 'haproxy') {
        return nodeProblems.filter(node =>
            node.Name === problem.Name && node.Causes[0].CheckID === SERF_HEALTH);
    }
    // The server marks a degraded service as Suppressed if failing nodes are the only cause and its
    // requests do not fail in HAProxy. An unsuppressed service that still has a healthy instance
    // therefore has a cause of its own.
    const hasOwnCause = problem.Kind === 'service' && problem.Healthy > 0 && !problem.Suppressed;
    if (problem.Kind === 'node' || hasOwnCause) {
        return [];
    }
    const nodes = problem.Causes.map(cause =>
        nodeProblems.find(node => isSameCheck(node.Causes[0], cause)));
    return nodes.includes(undefined) ? [] : nodes;
}

/**
 * Returns one group for each root cause, most severe first.
 *
 * A problem caused only by failing nodes has no group of its own. It is one of the `effects` of
 * each of those nodes. The group of a node always shows its remediation. Other groups omit a
 * remediation that is already shown.
 *
 * @returns {{problem: object, effects: object[], remediation?: string}[]}
 */
export function groupProblems(problems) {
    const nodeProblems = problems.filter(problem => problem.Kind === 'node' && !problem.Suppressed);
    const effectsByNode = new Map(nodeProblems.map(node => [node, []]));
    const usedRemediations = new Set(nodeProblems.map(node => node.Causes[0].Remediation));
    const groups = [];
    for (const problem of problems) {
        const rootCauses = rootCausesOf(problem, nodeProblems);
        rootCauses.forEach(node => effectsByNode.get(node).push(problem));
        if (rootCauses.length === 0 && !problem.Suppressed) {
            const remediation = problem.Causes.map(cause => cause.Remediation)
                .find(text => text && (problem.Kind === 'node' || !usedRemediations.has(text)));
            usedRemediations.add(remediation);
            groups.push({problem, effects: effectsByNode.get(problem) ?? [], remediation});
        }
    }
    return groups;
}

/** Returns the number of critical problems, counting those with a common cause once. */
export const criticalProblemCount = () => groupProblems(healthSummary()?.Problems ?? [])
    .filter(({problem}) => problemStatus(problem) === 'critical').length;
