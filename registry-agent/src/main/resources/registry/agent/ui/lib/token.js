// Keeps the secret of the signed-in token, and shares it with the other tabs of this UI.
//
// Each tab keeps the secret in its session storage, which survives a reload. A tab without a secret
// requests one on a broadcast channel. The secret is never put in local storage or in a cookie.
import {baseUrl} from './config.js';

// A reverse proxy can serve several clusters on one origin, so the names include the path prefix.
const TOKEN_KEY = `token ${baseUrl.pathname}`;

/**
 * The key of the time of the last sign-out. Each tab compares the time in local storage with its
 * own copy. Unlike a broadcast, this also reaches a tab that the browser has unloaded to save
 * memory.
 */
const SIGN_OUT_KEY = `sign-out ${baseUrl.pathname}`;

const channel = new BroadcastChannel(TOKEN_KEY);

/** Returns the signed-in token's secret, or an empty string. */
export const storedToken = () => sessionStorage.getItem(TOKEN_KEY) ?? '';

/** Sets the secret of this tab only. An empty string removes it. */
export function storeToken(secret) {
    sessionStorage.setItem(TOKEN_KEY, secret);
}

/** Offers the secret of this tab, if it has one, to the other tabs. */
export function offerToken() {
    if (storedToken()) {
        channel.postMessage({offer: storedToken()});
    }
}

export function removeTokenFromAllTabs() {
    localStorage.setItem(SIGN_OUT_KEY, Date.now());
    applySignOut();
}

/** Removes the secret if there was a sign-out since the last call, and returns whether it did. */
function applySignOut() {
    const time = localStorage.getItem(SIGN_OUT_KEY);
    if (time === null || time === sessionStorage.getItem(SIGN_OUT_KEY)) {
        return false;
    }
    sessionStorage.setItem(SIGN_OUT_KEY, time);
    storeToken('');
    return true;
}

/**
 * Starts to exchange the secret with other tabs. Call this before the first request.
 *
 * @param {{onOffer: function(string), onSignOut: function()}} listeners
 */
export function connectTabs({onOffer, onSignOut}) {
    applySignOut();
    addEventListener('storage', () => applySignOut() && onSignOut());
    channel.onmessage = ({data}) => data.offer ? onOffer(data.offer) : offerToken();
    if (!storedToken()) {
        channel.postMessage({request: true});
    }
}
