// The signed-in ACL token.
import {getJson} from './api.js';
import {config} from './config.js';
import {isEditing} from './router.js';
import {healthSummary, query, reset} from './store.js';
import {connectTabs, offerToken, removeTokenFromAllTabs, storedToken, storeToken} from './token.js';

const TOKEN_SELF = '/v1/acl/token/self?stale';

/** The HTTP status that every ACL endpoint returns while ACLs are disabled. */
const ACLS_DISABLED = 401;

/** The paths that every page polls to identify the current token. */
export const IDENTITY_PATHS = [TOKEN_SELF];

export const isSignedIn = () => storedToken() !== '';

/** Returns the signed-in token, or undefined if there is none or it has not loaded yet. */
export const currentToken = () => isSignedIn() ? query(TOKEN_SELF).data : undefined;

export const areAclsDisabled = () => query(TOKEN_SELF).error?.status === ACLS_DISABLED;

export function areAclsEnabled() {
    const {data, error} = query(TOKEN_SELF);
    return Boolean(data) || error?.status === 403;
}

/** Returns whether the signed-in token has expired or was deleted. */
export const isTokenInvalid = () => isSignedIn() && query(TOKEN_SELF).error?.status === 403;

/** Returns whether ACLs hide part of the cluster's health from a user who is signed out. */
export const needsSignIn = () => !isSignedIn() && healthSummary()?.Complete === false;

/** Returns a display name for a token. */
export const tokenName = token => token.Description || `Token ${token.AccessorID.slice(0, 8)}`;

/**
 * Verifies a token and uses it for all further requests.
 *
 * @throws {Error} if the token does not exist or cannot be verified
 */
export async function signIn(secret) {
    try {
        await getJson(TOKEN_SELF, {token: secret});
    } catch (error) {
        throw error.status === 403
            ? new Error(`This token does not exist in ${config.datacenter}, or it has expired. `
                + 'Enter the secret ID, not the accessor ID.')
            : error;
    }
    switchToken(secret);
    offerToken();
}

/** Signs out in all tabs. */
export function signOut() {
    removeTokenFromAllTabs();
    reset();
}

/** Changes the token of this tab only. An empty secret selects the anonymous token. */
export function switchToken(secret) {
    storeToken(secret);
    reset();
}

/** Makes this tab use the token of another tab while it has no valid token of its own. */
export function shareSignIn() {
    const onOffer = secret => {
        // Switching the token reloads the page's data, which would discard unsaved changes.
        if ((!isSignedIn() || isTokenInvalid()) && secret !== storedToken() && !isEditing()) {
            switchToken(secret);
        }
    };
    connectTabs({onOffer, onSignOut: reset});
}
