// @ts-check
// Finds values in the ACL forms that the API would accept with another meaning than the user's.
import {HOUR, MINUTE, nameList} from './format.js';

/** @type {Record<string, number>} */
const UNIT_MILLIS = {h: HOUR, m: MINUTE, s: 1_000};

/** The names that an agent accepts for its datacenter. ACLs compare them case-sensitively. */
const DATACENTER_NAME = /^[a-z0-9_-]+$/;

/**
 * Returns why a text is not a lifetime for a token, or ''. The API takes zero for "never expires".
 *
 * @param {string} text empty for a token that never expires
 */
export function whyInvalidLifetime(text) {
    const millis = text.split(/(?<=[hms])/)
        .map(part => /^[\d.]+[hms]$/.test(part)
            ? Number(part.slice(0, -1)) * UNIT_MILLIS[part.slice(-1)]
            : NaN)
        .reduce((sum, part) => sum + part);
    return text === '' || (millis >= MINUTE && millis <= 24 * HOUR)
        ? ''
        : 'Enter a duration from 1m to 24h, such as 8h or 1h30m.';
}

/**
 * @typedef {object} DatacenterScope
 * @property {string} [Datacenter]
 * @property {string[] | null} [Datacenters]
 */

/**
 * Returns the datacenters that a policy, or the identities and templates of a token or role, name.
 *
 * @param {DatacenterScope & Partial<Record<
 *     'ServiceIdentities' | 'NodeIdentities' | 'TemplatedPolicies', DatacenterScope[] | null
 * >>} object
 * @returns {string[]}
 */
export const datacentersIn = object =>
    [object, object.ServiceIdentities, object.NodeIdentities, object.TemplatedPolicies].flat()
        .flatMap(scope => scope?.Datacenters ?? scope?.Datacenter ?? []);

/**
 * Checks the datacenters in a field.
 *
 * @param {string[]} names
 * @param {string[]} stored the names in the stored object. They are never a problem, so that the
 *     object stays editable.
 * @param {string[] | undefined} known the datacenters that the agent knows, once they have loaded
 * @returns {{problem: string, warning: string}} a problem prevents saving, and a warning does not
 */
export function checkDatacenters(names, stored, known) {
    const invalid = names.find(name => !DATACENTER_NAME.test(name) && !stored.includes(name));
    if (invalid !== undefined) {
        const problem = `"${invalid}" is not a datacenter name. `
            + 'Use lowercase letters, digits, hyphens and underscores.';
        return {problem, warning: ''};
    }
    const unknown = known ? names.filter(name => !known.includes(name)) : [];
    const warning = unknown.length > 0
        ? `This agent knows no datacenter named ${nameList(unknown)}.`
        : '';
    return {problem: '', warning};
}
