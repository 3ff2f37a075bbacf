// Keeps the secret of the signed-in token, and shares it with the other tabs of this UI.
//
// A tab without a secret requests one on a broadcast channel.
//
// The secret must survive a reload, but browsers write session storage to disk. Each tab therefore
// encrypts the secret with a one-time pad, which it keeps in window.name. That property survives a
// reload in memory. It cannot hold the secret itself, because the next site in the tab can read it.
import {baseUrl} from './config.js';

// A reverse proxy can serve several clusters on one origin, so the names include the path prefix.
const TOKEN_KEY = `token ${baseUrl.pathname}`;

/**
 * The key of the time of the last sign-out. Each tab compares the time in local storage with its
 * own copy. Unlike a broadcast, this also reaches a tab that the browser has unloaded to save
 * memory.
 */
const SIGN_OUT_KEY = `sign-out ${baseUrl.pathname}`;

/** Precedes the secret, to detect that the pad was lost or that another site has replaced it. */
const MARKER = 'secret:';

const channel = new BroadcastChannel(TOKEN_KEY);

const xor = (bytes, pad) => bytes.map((byte, position) => byte ^ pad[position]);
const parseBytes = text => Uint8Array.from(text.split(','), Number);

/** Returns the signed-in token's secret, or an empty string. */
export function storedToken() {
    const encrypted = parseBytes(sessionStorage.getItem(TOKEN_KEY) ?? '');
    const text = new TextDecoder().decode(xor(encrypted, parseBytes(window.name)));
    return text.startsWith(MARKER) ? text.slice(MARKER.length) : '';
}

/** Sets the secret of this tab only. An empty string removes it. */
export function storeToken(secret) {
    const bytes = new TextEncoder().encode(MARKER + secret);
    const pad = crypto.getRandomValues(new Uint8Array(bytes.length));
    window.name = pad.join();
    sessionStorage.setItem(TOKEN_KEY, xor(bytes, pad).join());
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
    // A page in the back/forward cache receives no storage events.
    for (const type of ['storage', 'pageshow']) {
        addEventListener(type, () => applySignOut() && onSignOut());
    }
    channel.onmessage = ({data}) => data.offer ? onOffer(data.offer) : offerToken();
    if (!storedToken()) {
        channel.postMessage({request: true});
    }
}
