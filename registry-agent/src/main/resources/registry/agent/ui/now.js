// The start page: what is wrong now, and what has changed before.
import {html} from './preact.js';
import {at, judged, read} from './live.js';
import {clean, firstLine, matches, moment, plural, stateOf, toneOf} from './text.js';
import {Changes, Link, Missing, Rows, Since, State, usePoll} from './parts.js';

const LAST_CHANGES = '/v1/health/history?limit=100';

/** What a search looks at in a check or a change. */
export const checkTexts = check => [check.Node, check.Name, check.CheckID, check.ServiceID, check.ServiceName, check.Output,
    `is:${stateOf(check)}`, (check.ServiceTags ?? []).map(tag => `tag:${tag}`)];

/** What is wrong, the worst first; a node speaks for services that only lost instances with it. */
export const problems = () => (judged()?.Problems ?? []).filter(finding => !finding.Suppressed);

export const now = {
    title: 'Now',
    reads: () => [LAST_CHANGES],
    View({search}) {
        const all = judged();
        const {body: datacenters = []} = usePoll('/v1/catalog/datacenters');
        if (!all) {
            return html`<h1 tabindex="-1">Now</h1><${Missing}/>`;
        }
        const changes = read(LAST_CHANGES) ?? [];
        const found = problems().filter(each => matches(search, each.Name, each.Message, `is:${toneOf(each)}`, each.Causes.map(Object.values)));
        // The first problem says the rest.
        const text = found.some(each => each.Message === all.Message) ? all.Message.replace(/: .*/s, '') : all.Message;
        return html`<h1 tabindex="-1" class="verdict ${toneOf(all)}">${firstLine(text)}</h1>
            ${all.Leader && all.Complete && all.Services === 0 && html`<p class="hint">Register the first one:</p>
                <pre class="command">registry services register -name=web -port=8080</pre>`}
            <${Rows} as="ul" of=${found} row=${each => html`<${Problem} key=${each.Kind + each.Name + each.Message} of=${each}/>`}/>
            ${datacenters.slice(1).map(each => html`<${Datacenter} key=${each} name=${each}/>`)}
            <h2>What changed</h2>
            ${changes.length > 0 ? html`<${Changes} brief of=${changes.filter(change => matches(search, checkTexts(change)))}/>`
                : html`<p class="none">Nothing yet.</p>`}`;
    },
};

/** Says when another datacenter can't be asked. */
function Datacenter({name}) {
    const {fault} = usePoll(at`/v1/status/leader?dc=${name}`);
    return fault && html`<p class="fault">Datacenter ${clean(name)} is away: ${clean(fault)}</p>`;
}

const PLACES = {service: name => at`#/services/${name}`, node: name => at`#/nodes/${name}`, haproxy: () => '#/haproxy', servers: () => '#/cluster'};

function Problem({of: {Kind, Name, Message, Since: since, Causes, ...state}}) {
    return html`<li class="problem ${toneOf(state)}">
        <${State} is=${toneOf(state)} quiet/>
        <span class="subject"><${Link} to=${PLACES[Kind](Name)} of=${Message} go/></span>
        <span class="since">${since && html`<${Since} time=${since}/> <small>since ${moment(since)}</small>`}</span>
        ${Causes.map(cause => html`<span class="output"><${Cause} of=${cause} service=${Name}/></span>`)}
        ${Causes[0]?.Remediation && html`<span class="output">${clean(Causes[0].Remediation)}</span>`}
    </li>`;
}

/** The instances that a check keeps out, and what it says. */
function Cause({of: {Node, CheckID, Name, Status, Output, Changes: count, Instances}, service}) {
    const state = stateOf({CheckID, Status});
    const words = CheckID === 'serfHealth' ? 'the agent is not reachable' : state === 'maintenance' ? `in maintenance: ${Output}` : Output || `${Name}: no output yet`;
    const who = Instances.length === 1 ? html`<${Link} to=${at`#/services/${service}/${Node}/${Instances[0]}`} of=${`${Instances[0]} on ${Node}`}/>`
        : html`<${Link} to=${at`#/nodes/${Node}`} of=${Instances.length ? `${plural(Instances.length, 'instance')} on ${Node}` : Node}/>`;
    return html`${who} ${count > 0 && `${count} changes in a minute: `}${firstLine(words)}`;
}
