// Checks the permissions of the current token.
import {useEffect, useState} from '../vendor/preact.js';
import {inBackground, request} from './api.js';
import {areAclsDisabled} from './identity.js';
import {aclIndex, healthSummary} from './store.js';
import {storedToken} from './token.js';

/**
 * Returns whether the current token has a permission: undefined until the first response, and null
 * if the request failed.
 *
 * @param {string} resource an ACL resource, such as "key" or "acl"
 * @param {'read'|'write'} access
 * @param {string} [name] the name of the resource. Only a rule for all names matches an empty name.
 */
export function usePermission(resource, access, name = '') {
    const [allowed, setAllowed] = useState();
    const disabled = areAclsDisabled();
    useEffect(() => {
        if (disabled) {
            return undefined;
        }
        const controller = new AbortController();
        const body = JSON.stringify([{Resource: resource, Segment: name, Access: access}]);
        request('POST', '/v1/internal/acl/authorize', {body, ...inBackground(controller.signal)})
            .then(({text}) => JSON.parse(text)[0].Allow)
            .catch(() => null)
            .then(result => controller.signal.aborted || setAllowed(result));
        return () => controller.abort();
    }, [resource, access, name, disabled, healthSummary()?.Leader, storedToken(), aclIndex()]);
    return disabled || allowed;
}
