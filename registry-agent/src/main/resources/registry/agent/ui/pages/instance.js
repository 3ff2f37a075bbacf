// One service instance: its checks, properties and history.
import {formatAddress} from '../lib/format.js';
import {checkLabel, limitPassingDurations} from '../lib/history.js';
import {html} from '../lib/html.js';
import {instancePeriods, markUnknown} from '../lib/periods.js';
import {SERF_HEALTH} from '../lib/status.js';
import {query} from '../lib/store.js';
import {instanceStatus, serviceKey} from '../lib/summary.js';
import {historyPaths, RecentChanges} from '../components/change-list.js';
import {CheckList, MaintenanceAction} from '../components/checks.js';
import {NotFound, PageHeader, Properties} from '../components/page.js';
import {NodeLink, ServiceLink, Tags} from '../components/text.js';
import {catalogChanges, Timeline} from '../components/timeline.js';
import {nodeHistoryPath, nodePath} from './node.js';

export const instancePage = {
    title: ({params: [, node, id]}) => `${id} on ${node}`,
    watches: ({params: [, node]}) => [nodePath(node), ...historyPaths(nodeHistoryPath(node))],
    View: Instance,
};

function Instance({params: [service, node, id], search}) {
    const result = query(nodePath(node));
    const history = query(nodeHistoryPath(node));
    const instance = result.data?.Services
        .find(each => each.ID === id && serviceKey(each.Service) === serviceKey(service));
    const affectsInstance = checkOrChange =>
        !checkOrChange.ServiceID || checkOrChange.ServiceID === id;
    const checks = instance ? result.data.Checks.filter(affectsInstance) : [];
    const changes = catalogChanges(history.data ?? []).filter(affectsInstance);
    const lanes = checkLanes(instance && {...instance, Checks: checks}, changes);
    const breadcrumbs = [
        html`<a href="#/services">Services</a>`,
        html`<${ServiceLink} name=${service}/>`,
    ];
    return html`
        <${PageHeader} title=${id} status=${instance && instanceStatus(service, node, checks)}
            breadcrumbs=${breadcrumbs} subtitle=${html`Instance on <${NodeLink} name=${node}/>`}>
            ${instance && html`
                <${MaintenanceAction} node=${node} instanceId=${id} checks=${checks}/>`}
        <//>
        ${instance
            ? html`<${InstanceProperties} instance=${instance} node=${result.data}/>`
            : html`<${NotFound} result=${result} item="instance"/>`}
        <${CheckList} checks=${limitPassingDurations(checks, history.data)}/>
        ${history.data && html`<${Timeline} history=${history.data} lanes=${lanes}/>`}
        <${RecentChanges} title="Recent changes on this node" path=${nodeHistoryPath(node)}
            search=${search} isDimmed=${change => !affectsInstance(change)}/>`;
}

/**
 * Returns a lane for each current or former check. While the agent is unreachable, its checks
 * report nothing.
 */
function checkLanes(instance, changes) {
    const labels = new Map([...changes.toReversed(), ...instance?.Checks ?? []]
        .filter(check => check.CheckID)
        .map(check => [check.CheckID, checkLabel(check) || check.Name]));
    const periodsOf = (checkId, now) => instancePeriods(changes, instance, now, checkId);
    const outagesUntil = now => periodsOf(SERF_HEALTH, now)
        .filter(period => period.status === 'critical')
        .map(period => ({...period, text: 'Unknown, because the agent was unreachable'}));
    return [...labels].map(([id, label]) => ({
        label,
        periodsUntil: now =>
            markUnknown(periodsOf(id, now), id === SERF_HEALTH ? [] : outagesUntil(now)),
    }));
}

const InstanceProperties = ({instance, node}) => html`
    <${Properties} entries=${[
        ['Address', formatAddress(instance.Address || node.Address, instance.Port)],
        ['Tags', instance.Tags?.length > 0 && html`<${Tags} tags=${instance.Tags}/>`],
        ['Weight', instance.Weights && String(instance.Weights.Passing)],
        ...Object.entries(instance.Meta ?? {}),
    ]}/>`;
