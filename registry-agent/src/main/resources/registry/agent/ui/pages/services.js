// The list of services.
import {html} from '../lib/html.js';
import {instanceSearchPaths, instanceWords} from '../lib/instance-search.js';
import {matches} from '../lib/search.js';
import {SERVERS_SERVICE} from '../lib/status.js';
import {query} from '../lib/store.js';
import {serviceHealth, serviceKey, serviceState, serviceStates} from '../lib/summary.js';
import {ListResult, PageHeader, Pending} from '../components/page.js';
import {StatusFilter} from '../components/status.js';
import {statusColumn, Table} from '../components/table.js';
import {Name, ServiceLink, Tags} from '../components/text.js';

const SERVICES = '/v1/internal/ui/services';

export const servicesPage = {
    title: () => 'Services',
    watches: ({search}) => [SERVICES, ...instanceSearchPaths(search)],
    View: ({search}) => html`
        <${PageHeader} title="Services" docs="guides/register-services.md"/>
        <${ListResult} result=${allServices()} items="services" resource="service"
            empty="No services are registered.">
            ${() => html`
                <${StatusFilter} rowsFor=${matchingServices} search=${search} href="#/services"/>
                <${SearchResults} search=${search}/>`}
        <//>`,
};

function SearchResults({search}) {
    const rows = matchingServices(search);
    const pending = instanceSearchPaths(search).map(query).find(result => !result.data);
    return rows.length === 0 && pending
        ? html`<${Pending} result=${pending}/>`
        : html`<${ServiceTable} rows=${rows}/>`;
}

/** Returns the catalog's services, and those that have disappeared or were rejected. */
function allServices() {
    const result = query(SERVICES);
    const registered = new Set(result.data?.map(service => serviceKey(service.Name)));
    const missing = serviceStates()
        .filter(state => state.Instances === 0 && !registered.has(serviceKey(state.Name)))
        .map(({Name}) => ({Name, InstanceCount: 0, Nodes: []}));
    return result.data ? {...result, data: [...result.data, ...missing]} : result;
}

/** Returns the rows for {@link ServiceTable}, from the paths that {@link servicesPage} watches. */
export function matchingServices(search) {
    const instanceWordsOf = instanceWords(search);
    return (allServices().data ?? []).map(service => {
        const {Name, InstanceCount, ChecksWarning, ChecksCritical} = service;
        const health = serviceHealth(Name, InstanceCount, ChecksWarning + ChecksCritical === 0);
        return {...service, state: serviceState(Name), ...health};
    }).filter(({Name, Tags, Nodes, status, detail}) => {
        const labels = [detail, Name === SERVERS_SERVICE && 'built-in'];
        return matches(search, {
            text: [Name, Tags],
            labels,
            exact: instanceWordsOf(Name),
            is: status,
            tag: Tags,
            node: Nodes,
        });
    });
}

const COLUMNS = [
    statusColumn(row => row.status),
    {
        label: 'Service',
        class: 'name-cell',
        width: '3fr',
        sortKey: row => row.Name,
        cell: row => html`
            <${ServiceLink} name=${row.Name} primary/>
            ${row.Name === SERVERS_SERVICE && html` <small>built-in</small>`}`,
    },
    {
        label: 'Health',
        width: '4fr',
        sortKey: row => row.state?.Healthy ?? row.InstanceCount,
        cell: ({status, detail}) => status === 'passing'
            ? detail
            : html`<span class="colored ${status}"><${Name} text=${detail}/></span>`,
    },
    {
        label: 'Nodes',
        labelOnPhone: true,
        sortKey: row => row.Nodes.length,
        cell: row => row.Nodes.length,
    },
    {label: 'Tags', width: '3fr', cell: row => html`<${Tags} tags=${row.Tags}/>`},
];

export const ServiceTable = ({rows}) =>
    html`<${Table} name="Services" columns=${COLUMNS} rows=${rows} rowKey=${row => row.Name}/>`;
