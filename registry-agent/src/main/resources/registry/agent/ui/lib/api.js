// Requests to the agent's HTTP API.
import {baseUrl, remoteDatacenter} from './config.js';
import {storedToken} from './token.js';

const TOKEN_HEADER = 'X-Consul-Token';
const REQUEST_TIMEOUT_MILLIS = 8_000;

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
export const isFiltered = response => response.headers.has('X-Consul-Results-Filtered-By-ACLs');

const statusOf = response => Number(response.headers.get(STATUS_HEADER) ?? response.status);

/** An error response from the agent. The message is the response body. */
export class ApiError extends Error {
    constructor(response, body) {
        super(body || `The agent responded with status ${statusOf(response)}`);
        this.status = statusOf(response);
        this.filtered = isFiltered(response);
    }
}

/**
 * Sends a request to the agent.
 *
 * @param {{body?: string, signal?: AbortSignal, token?: string}} options
 * @returns {Promise<Response>} a successful response
 * @throws {ApiError} if the response has an error status
 */
export async function request(method, path, {body, signal, token = storedToken()} = {}) {
    const headers = {
        'X-Registry-Path': 'exact',
        [STATUS_HEADER]: 'header',
        ...(token && {[TOKEN_HEADER]: token}),
    };
    const response = await fetch(absoluteUrl(path), {
        method,
        body,
        signal,
        headers,
        cache: 'no-store',
        redirect: 'error',
    });
    if (!response.ok || response.headers.has(STATUS_HEADER)) {
        throw new ApiError(response, await response.text());
    }
    return response;
}

/** Returns a signal that aborts with the given signal or after the request timeout. */
export const withTimeout = signal =>
    AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MILLIS)]);

export const getJson = async (path, options) => (await request('GET', path, options)).json();

export const putJson = (path, value) => request('PUT', path, {body: JSON.stringify(value)});
