// One node: its checks, service instances and history.
import {getJson, request, url} from '../lib/api.js';
import {curlCommand, nameList, shellArgument, shellQuote} from '../lib/format.js';
import {limitPassingDurations} from '../lib/history.js';
import {html} from '../lib/html.js';
import {areAclsEnabled} from '../lib/identity.js';
import {SERF_HEALTH} from '../lib/status.js';
import {hasNoLeader, query} from '../lib/store.js';
import {nodeProblems, nodeStatus, problemsInvolving, serverState} from '../lib/summary.js';
import {Action} from '../components/action.js';
import {historyPaths, RecentChanges} from '../components/change-list.js';
import {CheckList, MaintenanceAction} from '../components/checks.js';
import {InstanceTable} from '../components/instance-table.js';
import {ListResult, NotFound, PageHeader, Properties, Section} from '../components/page.js';
import {ProblemSection} from '../components/problem.js';
import {Name} from '../components/text.js';
import {HISTORY_LIMIT, instanceLanes, nodeLane, Timeline} from '../components/timeline.js';

/** Returns the API path for reading a node together with its services and checks. */
export const nodePath = name => url`/v1/internal/ui/node/${name}`;

export const nodeHistoryPath = name =>
    url`/v1/health/history?node=${name}&elections&limit=${HISTORY_LIMIT}`;

export const nodePage = {
    title: ({params: [name]}) => name,
    watches: ({params: [name]}) => [nodePath(name), ...historyPaths(nodeHistoryPath(name))],
    View: Node,
};

function Node({params: [requestedName], search}) {
    const result = query(nodePath(requestedName));
    const history = query(nodeHistoryPath(requestedName));
    const node = result.data;
    // The URL may spell the name in another case than the health summary.
    const name = node?.Node ?? requestedName;
    const checks = node?.Checks.filter(check => !check.ServiceID);
    const problems = problemsInvolving(name);
    const status = nodeStatus(name, checks ?? []);
    const serverProblem = serverState(name)?.Problem;
    return html`
        <${PageHeader} title=${name} status=${(node || nodeProblems().has(name)) && status}
            subtitle=${serverProblem && html`<${Name} text=${serverProblem}/>`}
            breadcrumbs=${[html`<a href="#/nodes">Nodes</a>`]}>
            ${node && html`
                <${MaintenanceAction} node=${name} checks=${checks}/>
                <${RemoveNodeAction} name=${name} checks=${checks}
                    path=${nodePath(requestedName)}/>`}
        <//>
        <${ProblemSection} problems=${problems}/>
        ${node
            ? html`<${NodeDetails} result=${result} checks=${checks} history=${history.data}
                search=${search}/>`
            : html`<${NotFound} result=${result} item="node"/>`}
        <${RecentChanges} path=${nodeHistoryPath(requestedName)} search=${search}/>`;
}

function NodeDetails({result, checks, history, search}) {
    const node = result.data;
    const allChecks = limitPassingDurations(node.Checks, history);
    const entries = node.Services.map(Service => ({
        Node: node,
        Service,
        Checks: allChecks.filter(check => !check.ServiceID || check.ServiceID === Service.ID),
    }));
    const lanes = history && [
        nodeLane(history, checks),
        ...instanceLanes(entries, history, id => id),
    ];
    const properties =
        [['Address', node.Address], ['ID', node.ID], ...Object.entries(node.Meta ?? {})];
    return html`
        <${Properties} entries=${properties}/>
        <${CheckList} checks=${limitPassingDurations(checks, history)}/>
        <${Section} title="Service instances">
            <${ListResult} result=${{...result, data: entries}} items="instances" resource="service"
                node=${node.Node} empty="This node has no service instances.">
                ${() => html`<${InstanceTable} entries=${entries} search=${search} onNode/>`}
            <//>
        <//>
        ${history && html`<${Timeline} history=${history} lanes=${lanes}/>`}`;
}

const agentCheckIn = checks => checks.find(check => check.CheckID === SERF_HEALTH);

/** Removes a node whose agent has failed, or an external node, which has no agent. */
function RemoveNodeAction({name, checks, path}) {
    const agentCheck = agentCheckIn(checks);
    if (agentCheck?.Status === 'passing' || hasNoLeader()) {
        return null;
    }
    const body = JSON.stringify({Node: name});
    const run = async () => {
        // A node that is already gone needs no check.
        const node = await getJson(nodePath(name))
            .catch(error => error.status === 404 ? {Checks: []} : Promise.reject(error));
        if (agentCheckIn(node.Checks)?.Status === 'passing') {
            throw new Error('The node was not removed, because its agent is running.');
        }
        await (agentCheck
            ? request('PUT', url`/v1/agent/force-leave/${name}?prune`)
            : request('PUT', '/v1/catalog/deregister', {body}));
    };
    const command = () => agentCheck
        ? `registry force-leave -prune ${shellArgument(name)}`
        : curlCommand('/v1/catalog/deregister', '-X PUT -d', shellQuote(body));
    return html`
        <${Action} label="Remove node" destructive run=${run} command=${command}
            liveDetails=${() => describeServices(query(path).data?.Services ?? [])}>
            Removes <b><${Name} text=${name}/></b> with its services and checks from the catalog,
            and invalidates its sessions, which releases or deletes their locked keys.
            ${areAclsEnabled() && ' Services that ACLs hide from you are removed too.'}
            ${serverState(name) && ' The server is also removed from the Raft configuration.'}
            ${agentCheck && ' The node is registered again if its agent rejoins the cluster.'}
        <//>`;
}

function describeServices(instances) {
    const services = [...new Set(instances.map(instance => instance.Service))];
    return services.length > 0
        && html`${' '}It currently has instances of <bdi>${nameList(services, 20)}</bdi>.`;
}
