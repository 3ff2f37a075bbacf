// One service instance: its checks, properties and history.
import {formatAddress} from '../lib/format.js';
import {isRegistrationChange, limitPassingDurations} from '../lib/history.js';
import {html} from '../lib/html.js';
import {query} from '../lib/store.js';
import {instanceStatus} from '../lib/summary.js';
import {RecentChanges} from '../components/change-list.js';
import {CheckList, MaintenanceAction} from '../components/checks.js';
import {NotFound, PageHeader, Properties} from '../components/page.js';
import {NodeLink, ServiceLink, Tags} from '../components/text.js';
import {checkLane, Timeline} from '../components/timeline.js';
import {nodeHistoryPath, nodePath} from './node.js';

export const instancePage = {
    title: ({params: [, node, id]}) => `${id} on ${node}`,
    watches: ({params: [, node]}) => [nodePath(node), nodeHistoryPath(node)],
    View: Instance,
};

function Instance({params: [service, node, id], search}) {
    const result = query(nodePath(node));
    const history = query(nodeHistoryPath(node));
    const instance = result.data?.Services.find(each => each.ID === id);
    const affectsInstance = checkOrChange =>
        !checkOrChange.ServiceID || checkOrChange.ServiceID === id;
    const checks = instance ? result.data.Checks.filter(affectsInstance) : [];
    const changes = (history.data ?? []).filter(affectsInstance);
    const changesOf = check =>
        changes.filter(change => isRegistrationChange(change) || change.CheckID === check.CheckID);
    const lanes = checks.map(check => checkLane(check.Name, changesOf(check), [check]));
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
        <${RecentChanges} title="Recent changes on this node" result=${history} search=${search}
            isDimmed=${change => !affectsInstance(change)}/>`;
}

const InstanceProperties = ({instance, node}) => html`
    <${Properties} entries=${[
        ['Address', formatAddress(instance.Address || node.Address, instance.Port)],
        ['Tags', instance.Tags?.length > 0 && html`<${Tags} tags=${instance.Tags}/>`],
        ['Weight', instance.Weights && String(instance.Weights.Passing)],
        ...Object.entries(instance.Meta ?? {}),
    ]}/>`;
