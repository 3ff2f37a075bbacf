// Fetches the API responses that the current page needs, and keeps them up to date.
//
// A browser allows only six connections per host for all of its tabs, so the UI cannot run one
// blocking query per resource. Instead, one loop repeats these steps:
//
// 1. Wait, with a blocking query, until the catalog, KV store, sessions or ACLs change.
// 2. Fetch each watched path whose index has changed. After a change to the ACLs, fetch all paths,
//    because the token's permissions may have changed.
//
// Paths that those indexes do not cover are polled. The health summary has its own loop, because it
// must report a lost quorum while other requests still wait for a leader. A hidden or paused tab
// sends no requests. A tab with an invalid token only checks whether it has become valid.
import {inBackground, request, withParameter} from './api.js';
import {storedToken} from './token.js';

export const TOKEN_SELF = '/v1/acl/token/self?stale';

const POLL_INTERVAL_MILLIS = 5_000;
const INVALID_TOKEN_RETRY_DELAY_MILLIS = 30_000;
const AGENT_UNREACHABLE = 'The agent that serves this page is not responding';

/**
 * @typedef {object} Result
 * @property {*} [data] the response body: undefined until it has loaded, and null after a 404
 * @property {boolean} [filtered] whether ACLs removed items from the response
 * @property {{message: string, status?: number, since: number}} [error] the current failure.
 *     Unless access was denied, `data` is still the last successful response.
 * @property {string} [index] the indexes at which a watched path was fetched
 */

/** @type {Map<string, Result>} */
const results = new Map();

/** The abort controller of each running poll loop, by path. */
const pollLoops = new Map();

let summaryLoop;
let watchLoop;
let watchedPaths = [];
let polledPaths = [];
let indexes = {};
let summary;
let leaderSeenAt = 0;
let pollsRestartedAt = 0;
let tokenCheckedAt = 0;
let paused = false;
let pausedAt = 0;
let resetCount = 0;
let listener = () => {};

/** @returns {Result} the latest result for a subscribed path */
export const query = path => results.get(path) ?? {};

/**
 * Returns the latest result of /v1/health/summary, or undefined until it has loaded. If the request
 * failed, the summary describes the error. If no server has evaluated it, `disconnected` is set:
 * `Leader` is then false, but the datacenter may well have a leader.
 */
export const healthSummary = () => summary;

/** Returns when this tab last saw a cluster leader, in epoch milliseconds, or 0 for never. */
export const lastLeaderContact = () => leaderSeenAt;

/** Returns an error that makes the displayed data stale, if there is one. */
export const staleDataError = () =>
    watchedPaths.map(path => query(path).error).find(error => error && error.status !== 403);

/** Returns the index of the latest change to a token, policy or role, if it is known. */
export const aclIndex = () => indexes.ACL;

/** Returns the index of the latest change to the KV store, if it is known. */
export const keysIndex = () => indexes.Keys;

/** Returns a number that changes whenever the token does. */
export const tokenGeneration = () => resetCount;

/** Returns whether the signed-in token has expired or does not exist in this datacenter. */
export const isTokenInvalid = () => query(TOKEN_SELF).error?.status === 403 && storedToken() !== '';

export const isPaused = () => paused;

/** Returns the time that the page shows, which stands still while updates are paused. */
export const displayedTime = () => paused ? pausedAt : Date.now();

/** Returns whether the page has received any of the data that it shows. */
export const hasPageData = () => watchedPaths.length > 0
    ? watchedPaths.some(path => query(path).data !== undefined)
    : Boolean(summary?.Totals);

/** Returns whether the summary reports no leader, or could not be fetched. */
export const hasNoLeader = () => summary?.Leader === false;

/** Returns whether the displayed states may be out of date. */
export const isStale = () => paused || hasNoLeader() || staleDataError() !== undefined;

/** Sets the function that is called after each change. */
export function onChange(callback) {
    listener = callback;
}

/**
 * Replaces the sets of watched and polled paths, and discards the results of all others. While
 * updates are paused, a new path is fetched once.
 */
export function subscribe(watched, polled) {
    const watchedChanged = watched.join() !== watchedPaths.join();
    if (!watchedChanged && polled.join() === polledPaths.join()) {
        return;
    }
    const added = [...watched, ...polled].filter(path => !isSubscribed(path));
    watchedPaths = watched;
    polledPaths = polled;
    for (const path of results.keys()) {
        if (!isSubscribed(path)) {
            results.delete(path);
        }
    }
    if (!summaryLoop) {
        restartLoops();
        return;
    }
    if (paused) {
        added.forEach(path => fetchResult(path, summaryLoop.signal));
    }
    if (watchedChanged) {
        restartWatchLoop();
    }
    updatePollLoops();
}

const isSubscribed = path => watchedPaths.includes(path) || polledPaths.includes(path);

export function togglePause() {
    pausedAt = Date.now();
    paused = !paused;
    restartLoops();
    listener();
}

/** Fetches everything again after a change, even while updates are paused. Never rejects. */
export async function refresh() {
    pausedAt = Date.now();
    restartLoops();
    const {signal} = summaryLoop;
    await Promise.all([
        paused && fetchSummary(signal).catch(reportError),
        ...[...watchedPaths, ...polledPaths].map(path => fetchResult(path, signal)),
    ]);
}

/** Restarts all loops, so that the summary and the polled paths are fetched immediately. */
function restartLoops() {
    summaryLoop?.abort();
    summaryLoop = new AbortController();
    if (isActive()) {
        pollSummary(summaryLoop.signal);
    }
    restartPathLoops();
}

function restartPathLoops() {
    restartPollLoops();
    restartWatchLoop();
}

function restartPollLoops() {
    pollLoops.forEach(loop => loop.abort());
    pollLoops.clear();
    updatePollLoops();
}

/** Ends a pause, discards all results and fetches them again. Call this when the token changes. */
export function reset() {
    results.clear();
    summary = undefined;
    paused = false;
    resetCount++;
    restartLoops();
    listener();
}

document.addEventListener('visibilitychange', restartLoops);

const isActive = () => !document.hidden && !paused;

const sleep = millis => new Promise(resolve => setTimeout(resolve, millis));

/** Waits for the full second, so that the servers can compute one response for all open tabs. */
const nextSecond = () => sleep(1_000 - Date.now() % 1_000);

function updatePollLoops() {
    for (const [path, loop] of pollLoops) {
        if (!polledPaths.includes(path)) {
            loop.abort();
            pollLoops.delete(path);
        }
    }
    for (const path of polledPaths.filter(path => isActive() && !pollLoops.has(path))) {
        const loop = new AbortController();
        pollLoops.set(path, loop);
        poll(path, loop.signal);
    }
}

async function poll(path, signal) {
    while (!signal.aborted) {
        await fetchResult(path, signal);
        await sleep(POLL_INTERVAL_MILLIS);
    }
}

function restartWatchLoop() {
    watchLoop?.abort();
    watchLoop = new AbortController();
    if (isActive()) {
        watch(watchLoop.signal);
    }
}

function dataIndexOf(path) {
    if (path.startsWith('/v1/kv/')) {
        return indexes.Keys;
    }
    return path.startsWith('/v1/session/') ? indexes.Sessions : indexes.Catalog;
}

function indexOf(path) {
    const index = dataIndexOf(path);
    return index === undefined ? undefined : `${index} ${aclIndex()}`;
}

function isOutdated(path) {
    const {index, error} = query(path);
    return index === undefined || index !== indexOf(path) || error !== undefined;
}

const highestIndex = () => Math.max(0, ...Object.values(indexes));

async function watch(signal) {
    while (!signal.aborted) {
        const previousIndex = highestIndex();
        const mustNotBlock = watchedPaths.some(isOutdated);
        const nextIndexes = await fetchIndexes(mustNotBlock ? 0 : previousIndex, signal);
        if (signal.aborted) {
            return;
        }
        const aclsChanged = nextIndexes.ACL !== aclIndex() && aclIndex() !== undefined;
        indexes = nextIndexes;
        // Frequent restarts would abort every slow poll. The next poll covers a skipped change.
        if (aclsChanged && Date.now() - pollsRestartedAt > 2 * POLL_INTERVAL_MILLIS) {
            pollsRestartedAt = Date.now();
            restartPollLoops();
        }
        for (const path of watchedPaths.filter(isOutdated)) {
            await fetchResult(path, signal);
        }
        const failed = previousIndex === 0 || watchedPaths.some(isOutdated);
        if (failed || highestIndex() !== previousIndex) {
            await nextSecond();
        }
    }
}

/** Sends a background request. While the token is invalid, repeats that error without a request. */
const get = (path, signal) => isTokenInvalid()
    ? Promise.reject(query(TOKEN_SELF).error)
    : request('GET', path, inBackground(signal));

const getJson = async (path, signal) => JSON.parse((await get(path, signal)).text);

/** Fetches the indexes with a two-second blocking query. Returns an empty object on failure. */
function fetchIndexes(minIndex, signal) {
    // Allow stale reads. While the cluster has a leader, max_stale rules out a response from a
    // server that has lost contact with the leader.
    const consistency = hasNoLeader() ? 'stale' : 'stale&max_stale=5s';
    const path = `/v1/internal/ui/indexes?${consistency}&wait=2s&index=${minIndex}`;
    return getJson(path, signal).catch(() => ({}));
}

const messageOf = error => error.status ? error.message : AGENT_UNREACHABLE;

async function pollSummary(signal) {
    while (!signal.aborted) {
        await fetchSummary(signal).catch(reportError);
        await nextSecond();
    }
}

async function fetchSummary(signal) {
    const next = await getJson('/v1/health/summary', signal).catch(async error => {
        if (error.message === 'ACL not found' && storedToken()) {
            // Stop the other requests now, instead of after the next poll of the token.
            await fetchResult(TOKEN_SELF, signal);
        }
        return summaryOfError(error);
    });
    if (signal.aborted) {
        return;
    }
    const previous = summary;
    summary = next.Leader || next.Totals ? next : withLastKnownState(next, previous);
    if (next.Leader) {
        leaderSeenAt = Date.now();
    } else if (previous?.Leader !== false) {
        // Replace the requests that are waiting for a leader with stale reads.
        restartPathLoops();
    }
    if (JSON.stringify(previous) !== JSON.stringify(summary)) {
        listener();
    }
}

/**
 * Adds the previous problems and states to a summary that no server has evaluated. Their advice is
 * dropped, because it may need a leader.
 */
function withLastKnownState(next, previous) {
    const lastProblems = (previous?.Problems ?? [])
        .filter(problem => problem.Subject !== 'servers')
        .map(problem => ({...problem, Advice: [], Dismissible: false}));
    const Problems = [...next.Problems, ...lastProblems];
    const {ServiceStates, ServerStates} = previous ?? {};
    return {...previous, ...next, disconnected: true, Problems, ServiceStates, ServerStates};
}

function summaryOfError(error) {
    const Message = messageOf(error);
    if (error.status === 403) {
        return {State: 'unknown', Message, Leader: true, Complete: false, Problems: []};
    }
    if (!error.status) {
        return {State: 'down', Message, Leader: false, Problems: []};
    }
    const problem = {
        ID: 'servers',
        Kind: 'summary_unavailable',
        Subject: 'servers',
        State: 'unknown',
        Title: 'The health summary is unavailable',
        Detail: Message,
        Advice: [],
        Causes: [],
        Services: [],
    };
    return {State: 'unknown', Message: problem.Title, Leader: false, Problems: [problem]};
}

/** Parses a response. The flags of keys become strings, because a number would round them. */
const parse = (path, text) =>
    JSON.parse(path.startsWith('/v1/kv/') ? text.replace(/("Flags":\s*)(\d+)/g, '$1"$2"') : text);

/** Returns whether a polled path keeps its result, because the token was recently found invalid. */
const isPostponed = path => isTokenInvalid() && results.has(path)
    && (path !== TOKEN_SELF || Date.now() - tokenCheckedAt < INVALID_TOKEN_RETRY_DELAY_MILLIS);

async function fetchResult(path, signal) {
    const isPolled = polledPaths.includes(path);
    if (isPolled && isPostponed(path)) {
        return;
    }
    if (path === TOKEN_SELF) {
        tokenCheckedAt = Date.now();
    }
    const index = indexOf(path);
    // Without a leader, every server can still return its last known state.
    const target = hasNoLeader() ? withParameter(path, 'stale') : path;
    let result;
    try {
        const {text, filtered} = await (isPolled
            ? request('GET', target, inBackground(signal))
            : get(target, signal));
        result = {data: parse(path, text), filtered, index};
    } catch (error) {
        result = error.status === 404
            ? {data: null, filtered: error.filtered, index}
            : failedResult(query(path), error);
    }
    if (!signal.aborted && isSubscribed(path)) {
        results.set(path, result);
        listener();
    }
}

function failedResult(previous, cause) {
    const since = previous.error?.since ?? Date.now();
    const error = {message: messageOf(cause), status: cause.status, since};
    return cause.status === 403 ? {error} : {...previous, error};
}
