// What the agent answers, kept up to date over one connection.

/** The agent's address, also behind a proxy that serves it under a path. */
const agent = new URL('../', location.href.replace(/[?#].*/, ''));
const TOKEN = 'X-Consul-Token';

/** The datacenter that is shown in place of the agent's own; empty for that one. */
export const elsewhere = sessionStorage.getItem('datacenter') ?? '';

/** Shows another datacenter until the tab is closed; an empty name for the agent's own. */
export function visit(datacenter) {
    sessionStorage.setItem('datacenter', datacenter);
    location.reload();
}

/** A read of the datacenter that is shown. */
const there = path => elsewhere ? path + (path.includes('?') ? '&' : '?') + at`dc=${elsewhere}` : path;

/** How long a request may take, in milliseconds. */
const PATIENCE = 8_000;

/** Between two answers to a read that can't block, in milliseconds. */
const POLL = 5_000;

/** What the agent answered last, by path: {body, at}. The body is null for a 404, `at` the index of its part of the state. */
const answers = new Map();

/** By path why its answer may be old: {text, status, since}. */
const faults = new Map();

/** When the parts of the state changed last, see /v1/internal/ui/indexes; empty while that is not known. */
let indexes = {};

/** What the servers judge, see /v1/health/summary; undefined before the first answer. */
let judgement;
let findings = new Map();

/** When the servers had a leader last, as far as this page knows; 0 for never. */
let wellKnownAt = 0;

let reads = [];

/** Reads that can't block: {path, take, due}. */
const polls = new Set();

let paused = false;
let current = new AbortController();
let changed = () => {};

/** An address with encoded values, for links and requests: at`/v1/kv/${key}`. */
export const at = (texts, ...values) => String.raw({raw: texts}, ...values.map(value => encodeURIComponent(String(value).toWellFormed())));

/** The body of a followed read; undefined while there is none yet, null where the agent says 404. */
export const read = path => answers.get(path)?.body;

/** Why some of what is shown may be old; undefined when it is not. */
export const fault = () => faults.values().next().value;

export const isPaused = () => paused;

export const judged = () => judgement;

/** Since when what is shown may be old, because the servers have no leader or the agent does not answer; 0 if that is not known. */
export const knownAt = () => wellKnownAt;

/** What is wrong with a service or node; undefined when it is well. */
export const findingOf = (subject, name) => findings.get(`${subject} ${name}`);

/** Calls back after each change of what is read. */
export function onChange(callback) {
    changed = callback;
}

/** Sends a request to the agent. Throws its words, with the status, when it refuses. */
export async function send(method, path, {body, signal, headers} = {}) {
    const url = new URL(there(path).slice(1), agent);
    // An instance may be named "..": the browser would ask for another path.
    if (url.pathname !== agent.pathname + path.slice(1).replace(/\?.*/s, '')) {
        throw new Error('The browser can\'t send this name');
    }
    const token = sessionStorage.getItem(TOKEN);
    const response = await fetch(url, {
        method, body, signal, cache: 'no-store', redirect: 'error', headers: {...headers, 'X-Registry-Path': 'exact', ...token && {[TOKEN]: token}},
    });
    if (!response.ok) {
        throw Object.assign(new Error(await response.text() || `The agent answers ${response.status}`), {status: response.status});
    }
    return response;
}

/** Uses a token from now on, until the tab is closed; an empty one for none. */
export function useToken(token) {
    sessionStorage.setItem(TOKEN, token);
    answers.clear();
    faults.clear();
    connect();
}

/** Follows these paths of blocking reads, and no others. */
export function follow(paths) {
    if (paths.join() !== reads.join()) {
        [...answers.keys()].filter(path => !paths.includes(path)).forEach(path => answers.delete(path));
        faults.clear();
        reads = paths;
        paused = false;
        connect();
    }
}

/** Asks for what can't block again and again, until the function that this returns is called. */
export function poll(path, take) {
    const each = {path, take, due: 0};
    polls.add(each);
    connect();
    return () => polls.delete(each);
}

/** Keeps what is shown as it is, or goes on with the newest. */
export function pause() {
    paused = !paused;
    connect();
    changed();
}

/** Begins again with what is missing. All tabs of a browser share six connections: each has one, and a hidden one none. */
function connect() {
    current.abort();
    current = new AbortController();
    const {signal} = current;
    setTimeout(() => document.hidden || paused || signal.aborted || run(signal));
}

document.addEventListener('visibilitychange', connect);

const sleep = time => new Promise(resolve => setTimeout(resolve, time));

const get = (path, signal) => send('GET', path, {signal: AbortSignal.any([signal, AbortSignal.timeout(PATIENCE)])}).then(response => response.json());

const partOf = path => /^\/v1\/kv\//.test(path) ? 'Keys' : /^\/v1\/session\//.test(path) ? 'Sessions' : 'Catalog';

/** Whether a read has another answer by now, as far as this page knows. */
const isOld = path => answers.get(path)?.at !== indexes[partOf(path)] || faults.has(path);

const lastIndex = () => Math.max(0, ...Object.values(indexes));

/** One request after the other: waits until something has changed, then reads that again. */
async function run(signal) {
    while (!signal.aborted) {
        const known = lastIndex();
        const isBehind = reads.some(isOld) || [...polls].some(each => each.due <= Date.now());
        // Any server knows what has changed. One that is cut off from the others does not.
        const stale = judgement?.Leader === false ? 'stale' : 'stale&max_stale=5s';
        indexes = await get(`/v1/internal/ui/indexes?${stale}&wait=2s&index=${isBehind ? 0 : known}`, signal).catch(() => ({}));
        await judge(signal);
        for (const path of reads.filter(isOld)) {
            await readAgain(path, signal);
        }
        for (const each of [...polls].filter(each => each.due <= Date.now())) {
            each.due = Date.now() + POLL;
            const answer = get(each.path, signal).then(body => ({body}), error => ({fault: error.message}))
                .then(next => signal.aborted || each.take(next));
            // Another datacenter may take long, and the rest does not wait for it.
            await Promise.race([answer, sleep(200)]);
        }
        if (lastIndex() !== known || known === 0 || faults.size > 0) {
            // Once in each second, and all pages at the same moment: then the servers make one answer for all.
            await sleep(1_000 - Date.now() % 1_000);
        }
    }
}

/** Asks how the cluster is. */
async function judge(signal) {
    const next = await get('/v1/health/summary', signal)
        .catch(error => error.status === 403 ? {State: 'unknown', Message: error.message, Leader: true, Problems: []}
            : {State: 'down', Message: error.status ? error.message : 'The agent that serves this page does not answer', Leader: false, Services: 0, Problems: []});
    if (signal.aborted) {
        return;
    }
    const last = judgement;
    // Whoever knows nothing leaves what was known before.
    judgement = next.Leader || next.Services ? next : {...last, ...next, Problems: last?.Problems ?? []};
    if (next.Leader) {
        wellKnownAt = Date.now();
    }
    findings = new Map(judgement.Problems.map(each => [`${each.Kind} ${each.Name}`, each]));
    if (JSON.stringify(last) !== JSON.stringify(judgement)) {
        changed();
    }
}

async function readAgain(path, signal) {
    // Without a leader every server still has the last known state.
    const stale = judgement.Leader ? '' : path.includes('?') ? '&stale' : '?stale';
    // What is not known is never the same.
    const at = indexes[partOf(path)] ?? NaN;
    const answer = await get(path + stale, signal).then(body => ({body, at}), error => error.status === 404 ? {body: null, at} : {error});
    if (signal.aborted) {
        return;
    }
    if (answer.error) {
        const {message, status} = answer.error;
        faults.set(path, {text: status ? message : 'The agent does not answer', status, since: faults.get(path)?.since ?? Date.now()});
    } else {
        answers.set(path, answer);
        faults.delete(path);
    }
    changed();
}
