// The statuses that the UI displays: critical, warning, maintenance, passing and unknown.

/** The ID of the check that reports whether a node's agent is reachable. */
export const SERF_HEALTH = 'serfHealth';

/** The service that lists the servers. The totals on the Overview do not include it. */
export const SERVERS_SERVICE = 'consul';

/** The statuses in sort order. Failures come before maintenance, because maintenance is planned. */
export const STATUSES = ['critical', 'warning', 'maintenance', 'unknown', 'passing'];

/** The precedence of check statuses. Maintenance comes first, because it explains any failure. */
const PRECEDENCE = ['maintenance', 'critical', 'warning'];

const STATUS_BY_HEALTH_STATE = {
    down: 'critical',
    flapping: 'warning',
    degraded: 'warning',
    maintenance: 'maintenance',
    healthy: 'passing',
};

export const isMaintenanceCheck = checkId =>
    /^(_node_maintenance$|_service_maintenance:)/.test(checkId);

/** Returns whether a check is critical only because it has no result yet. See HealthCheck.java. */
export const isSilent = ({Status, Output}) => Status === 'critical'
    && Output === 'No result yet. The check is new, or a restart or outage has interrupted it.';

/** Returns whether a check or change only awaits a result after its node has returned. */
export const isOutdated = ({Output}) => Output
    === 'The node has failed, left or rebooted since the last result. Waiting for a new result.';

/** The catalog accepts any string as a status. An unknown one counts as a warning. */
export const countedAs = status => ['passing', 'critical'].includes(status) ? status : 'warning';

export const checkStatus = ({CheckID, Status}) =>
    isMaintenanceCheck(CheckID) && Status !== 'passing' ? 'maintenance' : countedAs(Status);

/** Returns a check's output. A maintenance check has its reason in the notes instead. */
export const checkOutput = check =>
    check.Output || (checkStatus(check) === 'maintenance' ? check.Notes : '');

/** Returns the status of an instance or node that has these checks. */
export const combinedStatus = checks =>
    PRECEDENCE.find(status => checks.some(check => checkStatus(check) === status)) ?? 'passing';

/** Returns the status of a summary, problem or service state, or "passing" for undefined. */
export const problemStatus = problem =>
    problem ? STATUS_BY_HEALTH_STATE[problem.State] ?? 'unknown' : 'passing';

/** Returns a sort key that puts the most urgent status first. */
export const urgency = status => STATUSES.indexOf(status);

export const mostUrgent = statuses =>
    STATUSES.find(status => statuses.includes(status)) ?? 'passing';
