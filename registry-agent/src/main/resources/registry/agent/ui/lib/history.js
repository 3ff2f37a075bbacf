// Interprets the entries of /v1/health/history. All lists of changes are ordered newest first.
import {capitalize} from './format.js';
import {countedAs, isMaintenanceCheck, problemStatus, SERF_HEALTH} from './status.js';

/**
 * An entry of the history. See HealthChange.java.
 *
 * @typedef {object} Change
 * @property {string} ID
 * @property {string} Time
 * @property {string} Node
 * @property {string} CheckID
 * @property {string} Name
 * @property {string} ServiceID
 * @property {string} ServiceName
 * @property {string} From
 * @property {string} To
 * @property {string} Output
 * @property {string} [Code]
 */

/** The CheckID of an entry that records a leader election. */
const LEADER_ELECTION = '_leader_election';

/** The CheckID of an entry that records a change of a service's state in the health summary. */
export const SERVICE_STATE = '_service_state';

/** The CheckID of the entries that record the start and the end of a period without a leader. */
const CLUSTER_LEADER = '_cluster_leader';

export const NO_LEADER = {status: 'unknown', text: 'No leader, so health was not recorded'};

export const isElection = change => change.CheckID === LEADER_ELECTION;

export const isLeaderlessChange = change => change.CheckID === CLUSTER_LEADER;

export const isStateChange = change => change.CheckID === SERVICE_STATE;

/** Returns whether a change registers or deregisters an instance. */
export const isRegistrationChange = change => !change.CheckID;

export const isNodeJoin = change =>
    change.CheckID === SERF_HEALTH && !change.From && change.To === 'passing';

export function searchableChange(change) {
    const {Node, Name, CheckID, ServiceID, ServiceName} = change;
    const {status, text} = describeChange(change);
    const check = ServiceID ? checkLabel(change) : showsCheckName(change) && Name;
    const isOutputShown = CheckID !== SERF_HEALTH;
    return {
        text: [Node, ServiceID, ServiceName, check, isOutputShown && change.Output],
        labels: text,
        is: status,
        node: Node,
    };
}

/** Returns whether the row of a change names a node check. */
export const showsCheckName = change => Boolean(change.Node)
    && change.CheckID !== SERF_HEALTH && !isElection(change) && !isLeaderlessChange(change);

/**
 * Returns the label of an instance's check, or '' for a registration or maintenance. The unnamed
 * checks of a service share a default name, so their label is their ID.
 */
export function checkLabel({CheckID, Name, ServiceName}) {
    if (!CheckID || isMaintenanceCheck(CheckID)) {
        return '';
    }
    return Name && Name !== `Service '${ServiceName}' check` ? Name : CheckID;
}

const withReason = (text, reason) => reason ? `${text}: ${reason}` : text;

/** Returns the status after a change, and a description of the change. */
export function describeChange(change) {
    const {CheckID, From, To, Output} = change;
    if (isElection(change)) {
        return {status: 'event', text: `Elected leader (${Output})`};
    }
    if (isLeaderlessChange(change)) {
        return To === 'passing' ? {status: To, text: 'The cluster has a leader again'} : NO_LEADER;
    }
    if (isStateChange(change)) {
        return To
            ? {status: problemStatus({State: To}), text: withReason(capitalize(To), Output)}
            : {status: 'removed', text: withReason('No longer monitored', Output)};
    }
    if (isRegistrationChange(change)) {
        return To
            ? {status: 'passing', text: 'Registered'}
            : {status: 'removed', text: withReason('Deregistered', Output)};
    }
    if (CheckID === SERF_HEALTH) {
        const texts = {
            'passing': From ? 'Node recovered' : 'Node joined',
            'critical': 'Node failed: its agent is unreachable',
            '': 'Node removed',
        };
        return {status: To ? countedAs(To) : 'removed', text: texts[To] ?? To};
    }
    if (isMaintenanceCheck(CheckID)) {
        return To && To !== 'passing'
            ? {status: 'maintenance', text: `Maintenance enabled: ${Output}`}
            : {status: 'passing', text: 'Maintenance disabled'};
    }
    return To
        ? {status: countedAs(To), text: Output || `Check is ${To}`, isOutput: Boolean(Output)}
        : {status: 'removed', text: 'Check removed'};
}

/** Returns the checks, with the passing ones starting after the last period without a leader. */
export function limitPassingDurations(checks, history) {
    const end = history?.find(isLeaderlessChange)?.Time;
    return checks.map(check =>
        check.Status === 'passing' && Date.parse(check.Since) < Date.parse(end)
            ? {...check, Since: end}
            : check);
}
