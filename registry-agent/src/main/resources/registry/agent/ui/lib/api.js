// Requests to the agent's HTTP API.
import {baseUrl, remoteDatacenter} from './config.js';
import {tokenForRequest} from './token.js';

const TOKEN_HEADER = 'X-Consul-Token';
const POLL_TIMEOUT_MILLIS = 8_000;

/** Longer than the agent waits for a leader, so that its own error arrives first. */
const REQUEST_TIMEOUT_MILLIS = 20_000;

/** The statuses with which a reverse proxy reports that it got no response from the agent. */
const GATEWAY_ERRORS = [502, 504];

/** Carries status 401 or 404 in a successful response, which the browser does not log. */
const STATUS_HEADER = 'X-Registry-Status';

/** Template tag that percent-encodes its values, for example: url`/v1/kv/${key}`. */
export function url(strings, ...values) {
    const encoded = values.map(value => encodeURIComponent(String(value).toWellFormed()));
    return String.raw({raw: strings}, ...encoded);
}

export const withParameter = (path, parameter) =>
    path + (path.includes('?') ? '&' : '?') + parameter;

/**
 * Encodes the slash before the names "." and "..". Browsers and curl would otherwise resolve them,
 * and address another endpoint.
 */
export const withoutDotSegments = path => path.replace(/\/(?=\.\.?([/?]|$))/g, '%2F');

/** Returns the absolute URL of an API path in the selected datacenter. */
export function absoluteUrl(path) {
    const target = remoteDatacenter ? withParameter(path, url`dc=${remoteDatacenter}`) : path;
    return new URL(withoutDotSegments(target).slice(1), baseUrl);
}

/** Returns whether ACLs removed items from a response. */
const isFiltered = response => response.headers.has('X-Consul-Results-Filtered-By-ACLs');

const statusOf = response => Number(response.headers.get(STATUS_HEADER) ?? response.status);

/** An error response from the agent. The message is the body, unless that is empty or HTML. */
export class ApiError extends Error {
    constructor(response, body) {
        const isProxyPage = response.headers.get('Content-Type')?.startsWith('text/html');
        super(body && !isProxyPage ? body : `The request failed with status ${statusOf(response)}`);
        this.status = statusOf(response);
        this.filtered = isFiltered(response);
    }
}

/** A request without a response. */
class ConnectionError extends Error {
    constructor(method, cause) {
        const failure = cause?.name === 'TimeoutError'
            ? 'The agent did not respond in time.'
            : 'The connection to the agent failed.';
        const advice = method === 'GET'
            ? 'Check that the agent is running, and try again.'
            : 'The change may still have been made. Check that before you try again.';
        super(`${failure} ${advice}`, {cause});
    }
}

/**
 * Fetches a response and its body. The timeout restarts whenever data arrives, so that a large
 * response also loads on a slow link.
 */
async function fetchText(target, {signal, ...init}, timeoutMillis) {
    const timeout = new AbortController();
    const expire = () => timeout.abort(new DOMException('No data received', 'TimeoutError'));
    let timer = setTimeout(expire, timeoutMillis);
    const progress = new TransformStream({
        transform(chunk, output) {
            clearTimeout(timer);
            timer = setTimeout(expire, timeoutMillis);
            output.enqueue(chunk);
        },
    });
    try {
        const signals = [timeout.signal, signal].filter(Boolean);
        const response = await fetch(target, {...init, signal: AbortSignal.any(signals)});
        return {response, text: await new Response(response.body?.pipeThrough(progress)).text()};
    } catch (cause) {
        throw new ConnectionError(init.method, timeout.signal.reason ?? cause);
    } finally {
        clearTimeout(timer);
    }
}

/**
 * Sends a request to the agent, and reads the whole response.
 *
 * @param {{body?: string, signal?: AbortSignal, timeoutMillis?: number, token?: string}} options
 * @returns {Promise<{text: string, filtered: boolean}>} a successful response
 * @throws {ApiError} if the response has an error status
 * @throws {ConnectionError} if the connection fails or the request times out
 */
export async function request(method, path, options = {}) {
    const {body, signal, timeoutMillis = REQUEST_TIMEOUT_MILLIS} = options;
    const token = options.token ?? await tokenForRequest();
    const headers = {
        'X-Registry-Path': 'exact',
        [STATUS_HEADER]: 'header',
        ...(token && {[TOKEN_HEADER]: token}),
    };
    const init = {method, body, signal, headers, cache: 'no-store', redirect: 'error'};
    const {response, text} = await fetchText(absoluteUrl(path), init, timeoutMillis);
    if (GATEWAY_ERRORS.includes(response.status)) {
        throw new ConnectionError(method);
    }
    if (!response.ok || response.headers.has(STATUS_HEADER)) {
        throw new ApiError(response, text);
    }
    return {text, filtered: isFiltered(response)};
}

/** Returns the options of a background request, which has a shorter timeout. */
export const inBackground = signal => ({signal, timeoutMillis: POLL_TIMEOUT_MILLIS});

export const getJson = async (path, options) =>
    JSON.parse((await request('GET', path, options)).text);

export const putJson = async (path, value) =>
    JSON.parse((await request('PUT', path, {body: JSON.stringify(value)})).text);
