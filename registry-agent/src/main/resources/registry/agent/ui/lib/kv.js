// Key names, and requests to the KV store.
import {request, url} from './api.js';
import {shellArgument} from './format.js';

/** The characters that the agent accepts in a path. */
const PRINTABLE = /^[ \p{L}\p{M}\p{N}\p{P}\p{S}]+$/u;

const CHANGED_MEANWHILE = 'Nothing was changed, because the key has a newer version than the one '
    + 'that you saw. Review that version first.';

/** Returns why the CLI and the path of an HTTP request cannot address a key, or ''. */
export function whyNotAddressable(key) {
    if (/\/\/|\/\.\.?(\/|$)/.test(`/${key}`)) {
        return 'Clients could not read this key, because a part of its path is empty, "." or "..".';
    }
    return PRINTABLE.test(key)
        ? ''
        : 'Clients could not read this key, because it has an invisible or special character.';
}

/**
 * Returns `registry kv SUBCOMMAND KEY REST…`, or an empty string if the CLI cannot address the key
 * or prefix. The CLI removes a leading slash, so it would take the prefix "/" for the whole store.
 */
export const kvCommand = (subcommand, key, ...rest) => whyNotAddressable(key)
    ? ''
    : ['registry kv', subcommand, shellArgument(key), ...rest].join(' ');

/** Returns the command that deletes one version of a key. */
export const deleteKeyCommand = (key, index) =>
    kvCommand(`delete -cas -modify-index=${index}`, key);

/**
 * Reads the keys under a prefix. Unlike a subscription, this also works while updates are paused.
 *
 * @param {string} options the query string, such as "keys"
 * @returns {Promise<{items: Array, filtered: boolean}>} `filtered` is set if ACLs hid any items
 */
export async function readPrefix(prefix, options) {
    try {
        const {text, filtered} = await request('GET', url`/v1/kv/${prefix}?` + options);
        return {items: JSON.parse(text), filtered};
    } catch (error) {
        if (error.status !== 403 && error.status !== 404) {
            throw error;
        }
        return {items: [], filtered: error.status === 403 || error.filtered};
    }
}

/**
 * Runs one KV operation as a transaction. Unlike the path of a KV request, a transaction can
 * address any key, including "a//b" and "../a".
 *
 * @param {object} operation as in /v1/txn, except that `Flags` is a string of digits, because a
 *     JavaScript number cannot represent every 64-bit value
 * @throws {ApiError} with status 409 if the operation fails
 */
export async function kvTransaction(operation) {
    const body = JSON.stringify([{KV: operation}]).replace(/"Flags":"(\d+)"/, '"Flags":$1');
    try {
        await request('PUT', '/v1/txn', {body});
    } catch (error) {
        if (error.status === 409) {
            const reason = JSON.parse(error.message).Errors.map(each => each.What).join('; ');
            error.message = reason.endsWith('index is stale') ? CHANGED_MEANWHILE : reason;
        }
        throw error;
    }
}
