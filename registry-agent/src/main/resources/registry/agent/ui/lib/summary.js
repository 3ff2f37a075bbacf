// Looks up problems and service states in the health summary. The servers group the problems by
// cause and write their texts, so the UI only displays them.
import {mostUrgent, problemStatus} from './status.js';
import {healthSummary} from './store.js';

const allProblems = () => healthSummary()?.Problems ?? [];

/** Returns the key of a service name. Service names are case-insensitive. */
export const serviceKey = name => name.toLowerCase();

/** Returns the problems of a node or, if `subject` is "haproxy", of the HAProxy on that node. */
export const problemsOf = (subject, node) =>
    allProblems().filter(problem => problem.Subject === subject && problem.Name === node);

export const nodeProblems = () => allProblems().filter(problem => problem.Subject === 'node');

export const problemsAffecting = service => allProblems().filter(problem =>
    problem.Services?.some(name => serviceKey(name) === serviceKey(service)));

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
