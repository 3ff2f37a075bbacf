// One service: its instances, traffic and history.
import {absoluteUrl, url} from '../lib/api.js';
import {config, remoteDatacenter} from '../lib/config.js';
import {curlCommand, isPastable, shellArgument, shellQuote} from '../lib/format.js';
import {HAPROXY_REPORTS} from '../lib/haproxy-reports.js';
import {limitPassingDurations} from '../lib/history.js';
import {html} from '../lib/html.js';
import {combinedStatus, SERVERS_SERVICE} from '../lib/status.js';
import {query} from '../lib/store.js';
import {problemsAffecting, serviceHealth, serviceState} from '../lib/summary.js';
import {historyPaths, RecentChanges} from '../components/change-list.js';
import {Copyable} from '../components/copy.js';
import {InstanceTable} from '../components/instance-table.js';
import {ListResult, PageHeader, Section} from '../components/page.js';
import {ProblemSection} from '../components/problem.js';
import {ExternalLink, Name} from '../components/text.js';
import {HISTORY_LIMIT, instanceLanes, serviceLane, Timeline} from '../components/timeline.js';
import {Traffic} from '../components/traffic.js';

const instancesPath = name => url`/v1/health/service/${name}`;
const historyPath = name =>
    url`/v1/health/history?service=${name}&node-checks&elections&states&limit=${HISTORY_LIMIT}`;

export const servicePage = {
    title: ({params: [name]}) => name,
    watches: ({params: [name]}) =>
        [instancesPath(name), ...historyPaths(historyPath(name)), HAPROXY_REPORTS],
    View: Service,
};

function Service({params: [name], search}) {
    const instances = query(instancesPath(name));
    const history = query(historyPath(name));
    const entries = (instances.data ?? [])
        .map(entry => ({...entry, Checks: limitPassingDurations(entry.Checks, history.data)}));
    const exists = serviceState(name) || entries.length > 0;
    const allChecksPass = entries.every(entry => combinedStatus(entry.Checks) === 'passing');
    const {status, detail} = exists ? serviceHealth(name, entries.length, allChecksPass) : {};
    return html`
        <${PageHeader} title=${name} breadcrumbs=${[html`<a href="#/services">Services</a>`]}
            status=${status} subtitle=${status && html`<${Name} text=${detail}/>`}>
            <${ExternalLink} href=${dashboardUrl(name)}>Dashboard<//>
        <//>
        <${ProblemSection} problems=${problemsAffecting(name)}/>
        <${Section} title="Instances">
            <${ListResult} result=${instances} items="instances" resource="service" name=${name}
                empty="This service has no registered instances.">
                ${() => html`<${InstanceTable} entries=${entries} search=${search}/>`}
            <//>
        <//>
        <${Traffic} service=${name} entries=${entries}/>
        ${history.data && html`
            <${ServiceTimeline} name=${name} history=${history.data} entries=${entries}/>`}
        <${RecentChanges} path=${historyPath(name)} search=${search}/>
        <${Section} title="Command line">
            <div class="commands">
                ${commands(name).map(command => html`<${Copyable} text=${command}/>`)}
            </div>
        <//>`;
}

function ServiceTimeline({name, history, entries}) {
    const lanes = instanceLanes(entries, history, (id, node) => `${id} on ${node}`);
    // The servers record no states for their own service.
    const main = name === SERVERS_SERVICE ? [] : [serviceLane(history, lanes)];
    return html`<${Timeline} history=${history} lanes=${[...main, ...lanes]}/>`;
}

const dashboardUrl = service => config.dashboard
    .replaceAll('{{Service.Name}}', url`${service}`)
    .replaceAll('{{Datacenter}}', url`${config.datacenter}`);

function commands(name) {
    const flag = remoteDatacenter && `-datacenter=${shellQuote(remoteDatacenter)} `;
    const host = [name, 'service', remoteDatacenter, config.domain].filter(Boolean).join('.');
    const dig = `dig @127.0.0.1 -p ${config.dnsPort} ${shellArgument(host, '-q')} SRV`;
    return [
        `registry why ${flag}${shellArgument(name)}`,
        ...(config.dnsPort > 0 ? [dig] : []),
        curlCommand(absoluteUrl(`${instancesPath(name)}?passing`).href),
    ].filter(isPastable);
}
