// Nodes, and what is on one.
import {html} from './preact.js';
import {at, findingOf, read, send} from './live.js';
import {clean, firstLine, matches, named, quoted, toneOf, worst} from './text.js';
import {Action, Changes, Missing, Name, NodeLink, Since, State, Table, Tags, Timeline} from './parts.js';
import {Check, Facts, Filter, InstanceTable, Maintenance, nodeChanges, nodeInfo} from './services.js';

export const NODES = '/v1/catalog/nodes';

const metaOf = node => Object.entries(node.Meta ?? {}).filter(([, value]) => value).map(entry => entry.join('='));

/** All nodes with what was judged. */
export const nodesWithState = () => (read(NODES) ?? []).map(node => {
    const finding = findingOf('node', node.Node);
    return {node, finding, state: toneOf(finding)};
});

export const nodeTexts = ({node, state}) => [node.Node, node.Address, `is:${state}`, metaOf(node)];

export const NodeTable = ({of, none}) => html`<${Table} name="Nodes" long none=${none}
    head=${['', 'Node', 'Address', 'Problem', 'Since', 'Metadata']} of=${of} row=${({node, finding, state}) => html`<tr key=${node.Node}>
        <td class="mark"><${State} is=${state} quiet/></td>
        <td class="main"><${NodeLink} of=${node.Node} go/></td>
        <td class="code">${clean(node.Address)}</td>
        <td>${firstLine(finding?.Message)}</td>
        <td class="since"><${Since} time=${finding?.Since}/></td>
        <td class="tags"><${Tags} of=${metaOf(node)}/></td>
    </tr>`}/>`;

export const nodes = {
    title: 'Nodes',
    reads: () => [NODES],
    View({search}) {
        const all = nodesWithState();
        return html`<h1 tabindex="-1">Nodes</h1>
            ${read(NODES) ? html`
                <${Filter} states=${all.map(each => each.state)} search=${search} page="nodes"/>
                <${NodeTable} of=${all.filter(each => matches(search, nodeTexts(each)))} none="No node matches."/>`
                : html`<${Missing}/>`}`;
    },
};

export const node = {
    title: name => name,
    reads: name => [nodeInfo(name), nodeChanges(name)],
    View({search, args: [name]}) {
        const info = read(nodeInfo(name)), changes = read(nodeChanges(name)) ?? [];
        if (!info) {
            return html`<h1 tabindex="-1"><${Name} of=${name}/></h1>
                <${Missing} body=${info} what="There is no such node, or no longer."/><${Changes} of=${changes}/>`;
        }
        const own = info.Checks.filter(check => !check.ServiceID);
        const instances = info.Services.map(Service =>
            ({Node: info, Service, Checks: info.Checks.filter(check => !check.ServiceID || check.ServiceID === Service.ID)}));
        return html`<h1 tabindex="-1"><${State} is=${worst(own)} quiet/> <${Name} of=${name}/></h1>
            <div class="actions"><${Maintenance} node=${name} checks=${own}/><${Forget} node=${name} checks=${own}/></div>
            ${own.map(check => html`<${Check} key=${check.CheckID} check=${check}/>`)}
            <h2>Services here</h2>
            <${InstanceTable} of=${instances} search=${search} none="None." onNode/>
            <${Facts} of=${{Address: info.Address, ID: info.ID, ...info.Meta}}/>
            <${Timeline} of=${changes} label=${change => change.ServiceID || change.Name}/>
            <h2>What changed</h2>
            <${Changes} of=${changes}/>`;
    },
};

/** Removes a node that has no living agent: one that has died, or one that never had any. */
function Forget({node, checks}) {
    const agents = checks.find(check => check.CheckID === 'serfHealth');
    if (agents?.Status === 'passing') {
        return null;
    }
    const body = JSON.stringify({Node: node});
    const [command, run] = agents
        ? [`registry force-leave -prune ${named(node)}`, () => send('PUT', at`/v1/agent/force-leave/${node}?prune`)]
        : [`curl -X PUT -d ${quoted(body)} http://127.0.0.1:8500/v1/catalog/deregister`, () => send('PUT', '/v1/catalog/deregister', {body})];
    return html`<${Action} label="Forget this node" command=${() => command} run=${run}>
        <b><${Name} of=${node}/></b> leaves the catalogue with all services and checks on it, and its sessions end.
        ${agents && ' It comes back when its agent runs again.'}
    </${Action}>`;
}
