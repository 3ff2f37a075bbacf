// Sessions and the locks that they hold.
import {request, url} from '../lib/api.js';
import {nameList, plural} from '../lib/format.js';
import {html} from '../lib/html.js';
import {readPrefix} from '../lib/kv.js';
import {usePermission} from '../lib/permissions.js';
import {keyHref} from '../lib/router.js';
import {matches} from '../lib/search.js';
import {query} from '../lib/store.js';
import {Action} from '../components/action.js';
import {FilteredNotice, ListResult, PageHeader, Pending} from '../components/page.js';
import {Table} from '../components/table.js';
import {Link, Name, NodeLink} from '../components/text.js';

const SESSIONS = '/v1/session/list';
const LOCKED = 'recurse&locked';
const LOCKED_KEYS = `/v1/kv/?${LOCKED}`;
const MAX_NAMED_KEYS = 10;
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

const isIncomplete = locks => locks.filtered || locks.data === undefined;

function SessionTable({sessions, search}) {
    const locks = query(LOCKED_KEYS);
    const canReadKeys = usePermission('key', 'read');
    if (locks.data === undefined && locks.error?.status !== 403) {
        return html`<${Pending} result=${locks}/>`;
    }
    const mayHideLocks = canReadKeys === false || isIncomplete(locks);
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
        labelOnPhone: true,
        width: '4fr',
        sortKey: row => row.keys.join(),
        cell: row => row.keys.length > 0 && html`
            <ul class="locked-keys">
                ${row.keys.map(key => html`<li><${Link} href=${keyHref(key)} text=${key}/></li>`)}
            </ul>`,
    },
    {
        label: 'Node',
        labelOnPhone: true,
        width: '4fr',
        sortKey: row => row.Node,
        cell: row => html`<${NodeLink} name=${row.Node} primary/>`,
    },
    {label: 'TTL', labelOnPhone: true, width: '76px', cell: row => row.TTL || 'None'},
    {
        label: 'Behavior',
        labelOnPhone: true,
        width: '88px',
        sortKey: row => row.Behavior,
        cell: row => row.Behavior,
    },
    {
        label: 'Lock delay',
        labelOnPhone: true,
        width: '88px',
        cell: row => `${row.LockDelay / NANOS_PER_SECOND}s`,
    },
    {
        label: 'Actions',
        width: '116px',
        cell: row => html`<${DestroySessionAction} session=${row}/>`,
    },
];

const keysLockedBy = (id, pairs) =>
    (pairs ?? []).filter(pair => pair.Session === id).map(pair => pair.Key);

/** Destroys a session, unless it has locked a key since the dialog was last updated. */
async function destroySession(id) {
    const shown = new Set(keysLockedBy(id, query(LOCKED_KEYS).data));
    const {items} = await readPrefix('', LOCKED);
    const unseen = keysLockedBy(id, items).filter(key => !shown.has(key));
    if (unseen.length > 0) {
        throw new Error('The session was not destroyed, because it has also locked '
            + `${nameList(unseen)}. Review its keys, and try again.`);
    }
    await request('PUT', url`/v1/session/destroy/${id}`);
}

const DestroySessionAction = ({session}) => html`
    <${Action} label="Destroy" dialogTitle="Destroy session" destructive
        command=${() => `registry session destroy ${session.ID}`}
        run=${() => destroySession(session.ID)}
        liveDetails=${() => html`<${LockedKeys} session=${session}/>`}>
        Destroys the session <b><${Name} text=${session.Name || session.ID}/></b> and${' '}
        ${session.Behavior === 'delete' ? 'deletes' : 'releases'} the keys that it has locked.
    <//>`;

function LockedKeys({session: {ID, LockDelay}}) {
    const locks = query(LOCKED_KEYS);
    const keys = keysLockedBy(ID, locks.data);
    const canReadKeys = usePermission('key', 'read');
    const isComplete = canReadKeys && !isIncomplete(locks);
    const delay = plural(LockDelay / NANOS_PER_SECOND, 'second');
    return html`
        ${keys.length > 0 && html`
            ${' '}It currently holds <b><${Name} text=${nameList(keys, MAX_NAMED_KEYS)}/></b>.`}
        ${keys.length === 0 && isComplete && ' It currently holds no keys.'}
        ${canReadKeys !== undefined && !isComplete && html`
            ${' '}<b>It may hold keys that your token cannot read.</b>`}
        ${LockDelay > 0 && (keys.length > 0 || !isComplete)
        && ` Nobody can acquire them for ${delay}.`}`;
}
