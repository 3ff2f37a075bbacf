// Sessions and the keys that they hold.
import {html} from './preact.js';
import {at, read, send} from './live.js';
import {clean, matches} from './text.js';
import {Action, Link, Missing, Name, NodeLink, Table} from './parts.js';

const SESSIONS = '/v1/session/list';
const LOCKED = '/v1/kv/?recurse&locked';

export const locks = {
    title: 'Locks',
    reads: () => [SESSIONS, LOCKED],
    View({search}) {
        const held = Map.groupBy(read(LOCKED) ?? [], pair => pair.Session);
        const all = read(SESSIONS)?.map(session => ({...session, keys: (held.get(session.ID) ?? []).map(pair => pair.Key)}));
        return html`<h1 tabindex="-1">Locks and sessions</h1>
            ${all ? html`<${Table} name="Sessions" none=${all.length ? 'No session matches.' : 'There are no sessions, so no key is locked.'}
                head=${['Session', 'Holds', 'Node', 'Ends', 'At its end', 'Change']}
                of=${all.filter(({ID, Name: name, Node, keys}) => matches(search, ID, name, Node, keys))} row=${row}/>` : html`<${Missing}/>`}`;
    },
};

const row = ({ID, Name: name, Node, TTL, Behavior, LockDelay, keys}) => html`<tr key=${ID}>
    <td class="main"><${Name} of=${name || ID}/> ${name && html`<small class="code">${ID}</small>`}</td>
    <td>${keys.map(key => html`<div><${Link} to=${at`#/key/${key}`} of=${key}/></div>`)}</td>
    <td><${NodeLink} of=${Node}/></td>
    <td><span class="unit">ends </span>${TTL ? `${TTL} after its last renewal` : 'when its node or one of its checks fails'}</td>
    <td>${Behavior === 'delete' ? 'its keys are deleted' : `its keys are free after ${LockDelay / 1e9} s`}</td>
    <td class="actions">
        <${Action} label="End session" command=${() => `registry session destroy ${ID}`}
            run=${() => send('PUT', at`/v1/session/destroy/${ID}`)}>
            The session <b><${Name} of=${name || ID}/></b> of <${Name} of=${Node}/> ends.${' '}
            ${keys.length === 0 ? 'It holds no key.' : `These keys are ${Behavior === 'delete' ? 'deleted' : 'released, and others can lock them'}: `}
            ${keys.map(clean).join(', ')}
        </${Action}>
    </td>
</tr>`;
