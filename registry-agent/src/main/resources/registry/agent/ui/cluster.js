// Servers and agents.
import {html} from './preact.js';
import {clean, matches, plural} from './text.js';
import {elsewhere} from './live.js';
import {Missing, NodeLink, Since, State, Table, usePoll} from './parts.js';

const MEMBER_STATES = ['none', 'alive', 'leaving', 'left', 'failed'];

export const cluster = {
    title: 'Cluster',
    reads: () => [],
    View({search}) {
        const {body: state, fault} = usePoll('/v1/operator/autopilot/state');
        const {body: members} = usePoll('/v1/agent/members');
        const {body: self} = usePoll('/v1/agent/self');
        const full = self?.Stats.runtime.heap_used_percent;
        const wanted = member => matches(search, member.Name, member.Addr, MEMBER_STATES[member.Status]);
        return html`<h1 tabindex="-1">Cluster</h1>
            ${fault && html`<p class="fault">${clean(fault)}</p>`}
            ${state && html`<${Servers} state=${state}/>`}
            ${!elsewhere && full >= 50 && html`<p class="facts">The heap of ${clean(self.Config.NodeName)} is ${full} % full.
                ${full > 75 && 'New data is refused.'}</p>`}
            ${!elsewhere && html`<h2>Agents</h2>`}
            ${elsewhere ? '' : members ? html`<${Table} name="Agents" none="No agent matches." head=${['', 'Agent', 'State', 'Address', 'Version']}
                of=${members.filter(wanted)} row=${member => html`<tr key=${member.Name}>
                    <td class="mark"><${State} is=${{1: 'passing', 4: 'critical'}[member.Status] ?? 'gone'} quiet/></td>
                    <td class="main"><${NodeLink} of=${member.Name} go/></td>
                    <td>${MEMBER_STATES[member.Status]}</td>
                    <td class="code">${clean(member.Addr)}:${member.Port}</td>
                    <td>${clean(member.Tags.build?.split(':').findLast(Boolean))}</td>
                </tr>`}/>` : html`<${Missing}/>`}`;
    },
};

function Servers({state: {Healthy, FailureTolerance, Servers}}) {
    const servers = Object.values(Servers);
    const last = Math.max(...servers.map(server => server.LastIndex));
    return html`<p class="facts">
            ${Healthy ? 'All servers are healthy. ' : 'Not all servers are healthy. '}
            ${FailureTolerance > 0 ? `The cluster survives the loss of ${plural(FailureTolerance, 'server')}.` : 'If one more fails, nothing can be written.'}
        </p>
        <${Table} name="Servers" head=${['', 'Server', 'Role', 'Address', 'Log', 'Contact', 'Since']}
            of=${servers} row=${server => html`<tr key=${server.ID}>
                <td class="mark"><${State} is=${server.Healthy ? 'passing' : 'critical'} quiet/></td>
                <td class="main"><${NodeLink} of=${server.Name} go/></td>
                <td>${server.Status}</td>
                <td class="code">${clean(server.Address)}</td>
                <td class="number">${last - server.LastIndex} entries behind</td>
                <td class="number">heard ${server.LastContact} ago</td>
                <td class="since"><${Since} time=${server.StableSince}/></td>
            </tr>`}/>`;
}
