// The signed-in ACL token.
import {getJson} from './api.js';
import {config} from './config.js';
import {discardDraft} from './draft.js';
import {healthSummary, query, reset, TOKEN_SELF} from './store.js';
import {connectTabs, removeTokenFromAllTabs, setTokenInAllTabs, storedToken} from './token.js';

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
    if (!secret) {
        throw new Error('The token is empty. Enter its secret ID.');
    }
    if (/[^ -~]/.test(secret)) {
        throw new Error('The token contains a typographic or invisible character. '
            + 'Copy the secret ID again, without quotation marks.');
    }
    try {
        await getJson(TOKEN_SELF, {token: secret});
    } catch (error) {
        throw error.status === 403
            ? new Error(`This token does not exist in ${config.datacenter}, or it has expired. `
                + 'Enter the secret ID, not the accessor ID.')
            : error;
    }
    switchToken(secret);
}

/** Signs out in all tabs, and discards their drafts. */
export function signOut() {
    removeTokenFromAllTabs();
    discardDraft();
    reset();
}

/** Changes the token of all tabs. An empty secret selects the anonymous token. */
export function switchToken(secret) {
    setTokenInAllTabs(secret);
    reset();
}

/** Makes this tab follow the sign-ins and sign-outs of the other tabs. */
export const shareSignIn = () => connectTabs({onChange: reset, onSignOut: discardDraft});
