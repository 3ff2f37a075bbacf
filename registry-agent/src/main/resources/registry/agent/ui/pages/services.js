// The list of services.
import {formatNumber} from '../lib/format.js';
import {html} from '../lib/html.js';
import {matches, tagTerms} from '../lib/search.js';
import {problemStatus, SERVERS_SERVICE} from '../lib/status.js';
import {problemOf, query} from '../lib/store.js';
import {ListResult, PageHeader} from '../components/page.js';
import {StatusFilter} from '../components/status.js';
import {statusColumn, Table} from '../components/table.js';
import {ServiceLink, Tags} from '../components/text.js';

export const SERVICES = '/v1/internal/ui/services';

export const servicesPage = {
    title: () => 'Services',
    watches: () => [SERVICES],
    View: ({search}) => html`
        <${PageHeader} title="Services" docs="guides/register-services.md"/>
        <${ListResult} result=${query(SERVICES)} items="services" resource="service"
            empty="No services are registered.">
            ${() => html`
                <${StatusFilter} statuses=${matchingServices('').map(row => row.status)}
                    search=${search} href="#/services"/>
                <${ServiceTable} rows=${matchingServices(search)}/>`}
        <//>`,
};

/** Returns the rows for {@link ServiceTable}. The page must watch {@link SERVICES}. */
export function matchingServices(search) {
    return (query(SERVICES).data ?? []).map(service => {
        const problem = problemOf('service', service.Name);
        const passing = problem?.Healthy ?? service.InstanceCount;
        return {...service, status: problemStatus(problem), passing};
    }).filter(({Name, Tags, Nodes, status}) =>
        matches(search, Name, `is:${status}`, tagTerms(Tags), Nodes.map(node => `node:${node}`)));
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
        label: 'Instances',
        width: '2fr',
        sortKey: row => row.InstanceCount,
        cell: ({status, passing, InstanceCount}) => html`
            <span class=${status === 'passing' ? null : `colored ${status}`}>
                ${formatNumber(passing)} of ${formatNumber(InstanceCount)} passing
            </span>`,
    },
    {
        label: 'Nodes',
        labelOnPhone: true,
        sortKey: row => row.Nodes.length,
        cell: row => row.Nodes.length,
    },
    {label: 'Tags', width: '4fr', cell: row => html`<${Tags} tags=${row.Tags}/>`},
];

export const ServiceTable = ({rows}) =>
    html`<${Table} name="Services" columns=${COLUMNS} rows=${rows} rowKey=${row => row.Name}/>`;
