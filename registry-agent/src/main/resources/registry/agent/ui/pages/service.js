// One service: its instances, traffic and history.
import {absoluteUrl, url} from '../lib/api.js';
import {config, remoteDatacenter} from '../lib/config.js';
import {curlCommand, plural, shellArgument} from '../lib/format.js';
import {HAPROXY_REPORTS} from '../lib/haproxy-reports.js';
import {html} from '../lib/html.js';
import {combinedStatus, problemStatus} from '../lib/status.js';
import {problemOf, query} from '../lib/store.js';
import {RecentChanges} from '../components/change-list.js';
import {Copyable} from '../components/copy.js';
import {InstanceTable} from '../components/instance-table.js';
import {ListResult, PageHeader, Section} from '../components/page.js';
import {ExternalLink} from '../components/text.js';
import {HISTORY_LIMIT, instanceLanes, Timeline} from '../components/timeline.js';
import {Traffic} from '../components/traffic.js';

const instancesPath = name => url`/v1/health/service/${name}`;
const historyPath = name =>
    url`/v1/health/history?service=${name}&node-checks&elections&limit=${HISTORY_LIMIT}`;

export const servicePage = {
    title: ({params: [name]}) => name,
    watches: ({params: [name]}) => [instancesPath(name), historyPath(name), HAPROXY_REPORTS],
    View: Service,
};

function Service({params: [name], search}) {
    const instances = query(instancesPath(name));
    const history = query(historyPath(name));
    const entries = instances.data ?? [];
    const passing = entries.filter(entry => combinedStatus(entry.Checks) === 'passing').length;
    const exists = entries.length > 0;
    const labelOf = (id, node) => `${id} on ${node}`;
    return html`
        <${PageHeader} title=${name} breadcrumbs=${[html`<a href="#/services">Services</a>`]}
            status=${exists && problemStatus(problemOf('service', name))}
            subtitle=${exists && `${passing} of ${plural(entries.length, 'instance')} passing`}>
            <${ExternalLink} href=${dashboardUrl(name)}>Dashboard<//>
        <//>
        <${ListResult} result=${instances} items="instances" resource="service" name=${name}
            empty="This service has no registered instances.">
            ${() => html`<${InstanceTable} entries=${entries} search=${search}/>`}
        <//>
        <${Traffic} service=${name} entries=${entries}/>
        ${history.data && html`
            <${Timeline} history=${history.data}
                lanes=${instanceLanes(entries, history.data, labelOf)}/>`}
        <${RecentChanges} result=${history} search=${search}/>
        <${Section} title="Command line">
            <div class="commands">
                ${commands(name).map(command => html`<${Copyable} text=${command}/>`)}
            </div>
        <//>`;
}

const dashboardUrl = service => config.dashboard
    .replaceAll('{{Service.Name}}', url`${service}`)
    .replaceAll('{{Datacenter}}', url`${config.datacenter}`);

function commands(name) {
    const host = [name, 'service', remoteDatacenter, config.domain].filter(Boolean).join('.');
    return [
        !remoteDatacenter && `registry why ${shellArgument(name)}`,
        `dig ${shellArgument(host, '-q')} SRV`,
        curlCommand(absoluteUrl(`${instancesPath(name)}?passing`).href),
    ].filter(Boolean);
}
