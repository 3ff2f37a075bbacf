// Sessions and the locks that they hold.
import {request, url} from '../lib/api.js';
import {nameList} from '../lib/format.js';
import {html} from '../lib/html.js';
import {usePermission} from '../lib/permissions.js';
import {keyHref} from '../lib/router.js';
import {matches} from '../lib/search.js';
import {query} from '../lib/store.js';
import {Action} from '../components/action.js';
import {FilteredNotice, ListResult, PageHeader} from '../components/page.js';
import {Table} from '../components/table.js';
import {Link, Name, NodeLink} from '../components/text.js';

const SESSIONS = '/v1/session/list';
const LOCKED_KEYS = '/v1/kv/?recurse&locked';
const NANOS_PER_SECOND = 1e9;

export const sessionsPage = {
    title: () => 'Sessions',
    watches: () => [SESSIONS, LOCKED_KEYS],
    View: ({search}) => html`
        <${PageHeader} title="Sessions and locks" docs="concepts/sessions.md"/>
        <${ListResult} result=${query(SESSIONS)} items="sessions" resource="session"
            empty="There are no sessions, so no keys are locked.">
            ${sessions => html`<${SessionTable} sessions=${sessions} search=${search}/>`}
        <//>`,
};

function SessionTable({sessions, search}) {
    const locks = query(LOCKED_KEYS);
    const mayHideLocks = usePermission('key', 'read') === false || locks.filtered;
    const pairsBySession = Map.groupBy(locks.data ?? [], pair => pair.Session);
    const keysOf = session => (pairsBySession.get(session.ID) ?? []).map(pair => pair.Key);
    const rows = sessions
        .map(session => ({...session, keys: keysOf(session)}))
        .filter(row => matches(search, {
            text: [row.ID, row.Name, row.Node, row.keys],
            labels: [row.TTL, row.Behavior],
            node: row.Node,
        }));
    return html`
        ${mayHideLocks && html`<${FilteredNotice} items="locked keys"/>`}
        <${Table} name="Sessions" columns=${COLUMNS} rows=${rows} rowKey=${row => row.ID}/>`;
}

const COLUMNS = [
    {
        label: 'Session',
        class: 'name-cell',
        width: '4fr',
        sortKey: row => row.Name,
        cell: row => html`
            <b><${Name} text=${row.Name || 'Unnamed session'}/></b>
            <small class="code block">${row.ID}</small>`,
    },
    {
        label: 'Locked keys',
        class: 'wide-cell',
        width: '4fr',
        sortKey: row => row.keys.join(),
        cell: row => row.keys.map(key =>
            html`<div><${Link} href=${keyHref(key)} text=${key}/></div>`),
    },
    {
        label: 'Node',
        labelOnPhone: true,
        sortKey: row => row.Node,
        cell: row => html`<${NodeLink} name=${row.Node}/>`,
    },
    {label: 'TTL', labelOnPhone: true, cell: row => row.TTL || 'None'},
    {
        label: 'Behavior',
        labelOnPhone: true,
        sortKey: row => row.Behavior,
        cell: row => row.Behavior,
    },
    {label: 'Lock delay', labelOnPhone: true, cell: row => `${row.LockDelay / NANOS_PER_SECOND}s`},
    {
        label: 'Actions',
        width: '130px',
        cell: row => html`<${DestroySessionAction} session=${row}/>`,
    },
];

const DestroySessionAction = ({session: {ID, Name: name, Behavior, LockDelay, keys}}) => html`
    <${Action} label="Destroy" destructive command=${() => `registry session destroy ${ID}`}
        run=${() => request('PUT', url`/v1/session/destroy/${ID}`)}>
        Destroys the session <b><${Name} text=${name || ID}/></b> and${' '}
        ${Behavior === 'delete' ? 'deletes the keys that it has locked' : 'releases its locks'}
        ${keys.length > 0 ? `: ${nameList(keys, 10)}.` : '.'}
        ${LockDelay > 0 && ` Nobody can acquire them for ${LockDelay / NANOS_PER_SECOND} seconds.`}
    <//>`;
