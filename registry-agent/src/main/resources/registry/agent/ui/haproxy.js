// What the companions of HAProxy report.
import {html} from './preact.js';
import {findingOf, read, send} from './live.js';
import {clean, matches, moment, quoted, toneOf} from './text.js';
import {Action, Missing, Name, ServiceLink, State, Table} from './parts.js';

export const COMPANIONS = '/v1/kv/registry-haproxy/?recurse';

/** What a report has. Anybody who may write below the key can write something else. */
const REPORT = {
    node: '', reportedAt: '', inSync: false, problem: '', lastError: '', lastErrorAt: '', reloads: 0, lastReloadAt: '', statsPage: '', omittedServices: 0,
    services: [{
        key: '', service: '', instances: 0, up: 0, down: 0, drained: 0, stale: false, failedPercent: 0, failingServers: [''], omittedDifferences: 0,
        differences: [{server: '', address: '', state: '', reason: ''}],
    }],
};

/** The parts of a value that have the types of the pattern; else those of the pattern, and no rows. */
const shaped = (pattern, value) => Array.isArray(pattern) ? (Array.isArray(value) ? value : []).map(row => shaped(pattern[0], row))
    : typeof pattern === 'object' ? Object.fromEntries(Object.entries(pattern).map(([name, part]) => [name, shaped(part, value?.[name])]))
        : typeof value === typeof pattern ? value : pattern;

function parsed(text) {
    try {
        return JSON.parse(text);
    } catch {
        return {problem: 'The report is no JSON'};
    }
}

/** The reports, each with its key and what the servers judge. */
export const companions = () => (read(COMPANIONS) ?? []).map(({Key, Value, Session}) => {
    const bytes = Uint8Array.from(atob(Value ?? ''), character => character.charCodeAt(0));
    const value = parsed(new TextDecoder().decode(bytes));
    const report = shaped(REPORT, value);
    report.node ||= Key.split('/')[1];
    const agrees = report.inSync && report.services.every(service => service.differences.length === 0 && !service.stale);
    const expiringCertificates = Object.entries(Object(value?.expiringCertificates));
    return {...report, expiringCertificates, key: Key, ended: !Session, agrees, finding: findingOf('haproxy', report.node)};
});

/** Requests that fail although HAProxy finds the servers up. */
const failures = ({failedPercent, failingServers}) => failedPercent > 0 &&
    html` <b class="critical">${failedPercent} % of the requests fail${failingServers.length > 0 && ` (${clean(failingServers.join(', '))})`}.</b>`;

/** What each HAProxy does with a service. */
export const Serving = ({service}) => companions().filter(each => !each.ended).flatMap(each => each.services.filter(row => row.service === service).map(row => html`
    <p class="hint" key=${each.key + row.key}>
        <${State} is=${row.failedPercent ? 'critical' : row.differences.length || row.stale ? 'warning' : 'passing'} quiet/>
        <a href="#/haproxy">HAProxy on <${Name} of=${each.node}/></a> sends requests to ${row.up} of ${row.instances}.${failures(row)}
        ${row.differences.map(({server, state, reason}) => html` <${Name} of=${server}/> is ${state}${reason && `: ${clean(reason)}`}.`)}
    </p>`));

export const haproxy = {
    title: 'HAProxy',
    reads: () => [COMPANIONS],
    View({search}) {
        const all = companions();
        return html`<h1 tabindex="-1">HAProxy</h1>
            ${all.length === 0 && html`<${Missing} body=${read(COMPANIONS)} what="No companion has reported: registry-haproxy runs beside each HAProxy."/>`}
            ${all.map(each => html`<${Companion} key=${each.key} of=${each} search=${search}/>`)}`;
    },
};

function Companion({of, search}) {
    const {finding} = of;
    const fault = finding && html`<p class="fault">${clean(finding.Message)}${finding.Since && ` since ${moment(finding.Since)}`}</p>`;
    if (of.ended) {
        return html`<section><h2><${State} is=${toneOf(finding)} quiet/> <${Name} of=${of.node}/></h2>
            ${fault}
            <p>Its companion has ended: the last report is of ${moment(of.reportedAt)}.</p>
            <div class="actions"><${Action} label="Forget" command=${() => `registry kv delete ${quoted(of.key)}`} run=${() => send('PUT', '/v1/txn', {body: JSON.stringify([{KV: {Verb: 'delete', Key: of.key}}])})}>
                Nobody misses this companion any more. If it runs again, it reports again.
            </${Action}></div></section>`;
    }
    const services = of.services.filter(({key, service, differences}) =>
        matches(search, of.node, key, service, differences.map(each => Object.values(each))));
    const differences = services.flatMap(service => service.differences.map(each => ({...each, service: service.key})));
    const left = of.omittedServices + services.reduce((sum, service) => sum + service.omittedDifferences, 0);
    return html`<section>
        <h2><${State} is=${toneOf(finding)} quiet/> <${Name} of=${of.node}/>${' '}
            <small>${of.agrees ? 'in sync with the catalogue' : 'differs from the catalogue'} · ${of.reloads} reloads
                ${of.lastReloadAt && `, last ${moment(of.lastReloadAt)}`}</small></h2>
        ${fault}
        ${of.expiringCertificates.map(([file, end]) => html`<p class="fault">The certificate <${Name} of=${file}/> expires at ${moment(end)}.</p>`)}
        ${!of.problem && of.lastError && html`<p class="hint">Last error, ${moment(of.lastErrorAt)}: <${Name} of=${of.lastError}/></p>`}
        ${services.filter(service => service.stale).map(({key}) => html`
            <p class="hint">The catalogue lists no instance of <b><${Name} of=${key}/></b>: HAProxy keeps the last ones.</p>`)}
        ${services.filter(service => service.failedPercent > 0).map(service => html`<p><${ServiceLink} of=${service.service}/>:${failures(service)}</p>`)}
        ${differences.length > 0 && html`<${Table} name="Differences" head=${['', 'Server', 'Address', 'In HAProxy', 'Why']}
            of=${differences} row=${({service, server, address, state, reason}) => html`<tr key=${service + '/' + server}>
                <td class="mark"><${State} is="warning" quiet/></td>
                <td class="main"><${Name} of=${server}/> <small><${Name} of=${service}/></small></td>
                <td class="code">${clean(address)}</td>
                <td>${state}</td>
                <td class="output">${clean(reason)}</td>
            </tr>`}/>`}
        <${Table} name="Services" figures none="It serves nothing." head=${['Service', 'In the catalogue', 'Up', 'Down', 'Drained']}
            of=${services} row=${({key, service, instances, up, down, drained}) => html`<tr key=${key}>
                <td class="main"><${ServiceLink} of=${service}/>${key !== service && html` <small><${Name} of=${key}/></small>`}</td>
                <td class="number">${instances}</td>
                <td class="number">${up}</td>
                <td class="number ${down ? 'critical' : ''}">${down}</td>
                <td class="number">${drained}</td>
            </tr>`}/>
        ${left > 0 && html`<p class="hint">${left} more are not shown.</p>`}
        ${/^https?:/.test(of.statsPage) && html`<p><a href=${of.statsPage} rel="noreferrer">Sessions, rates and errors on HAProxy's own page</a></p>`}
    </section>`;
}
