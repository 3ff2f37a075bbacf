// Checks the permissions of the current token.
import {useEffect, useState} from '../vendor/preact.js';
import {request} from './api.js';
import {areAclsDisabled, currentToken} from './identity.js';
import {healthSummary} from './store.js';
import {storedToken} from './token.js';

/**
 * Returns whether the current token has a permission, or undefined while that is not known.
 *
 * @param {string} resource an ACL resource, such as "key" or "acl"
 * @param {'read'|'write'} access
 * @param {string} [name] the name of the resource. Only a rule for all names matches an empty name.
 */
export function usePermission(resource, access, name = '') {
    const [allowed, setAllowed] = useState();
    const disabled = areAclsDisabled();
    const token = [storedToken(), currentToken()?.ModifyIndex];
    useEffect(() => {
        if (disabled) {
            return undefined;
        }
        const controller = new AbortController();
        const body = JSON.stringify([{Resource: resource, Segment: name, Access: access}]);
        request('POST', '/v1/internal/acl/authorize', {body, signal: controller.signal})
            .then(response => response.json())
            .then(([{Allow}]) => setAllowed(Allow), () => setAllowed(undefined));
        return () => controller.abort();
    }, [resource, access, name, disabled, healthSummary()?.Leader, ...token]);
    return disabled || allowed;
}
