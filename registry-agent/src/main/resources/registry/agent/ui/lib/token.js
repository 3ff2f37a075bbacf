// Keeps the secret of the signed-in token, and shares it with the other tabs of this UI.
//
// Each sign-in and sign-out leaves a stamp in local storage. A tab that finds a new stamp drops its
// secret. Unlike a broadcast, this also reaches a tab that the browser has unloaded to save memory.
// A tab without a secret requests one on a broadcast channel, and accepts it only from a tab that
// has seen the same stamps. Until then it holds its API requests, which would be anonymous.
//
// The secret must survive a reload, but browsers write session storage to disk. Each tab therefore
// encrypts the secret with a one-time pad, which it keeps in window.name. That property survives a
// reload in memory. It cannot hold the secret itself, because the next site in the tab can read it.
import {baseUrl, config} from './config.js';

// A reverse proxy can serve several clusters on one origin, so the names include the path prefix.
const TOKEN_KEY = `token ${baseUrl.pathname}`;
const SIGN_IN_KEY = `sign-in ${baseUrl.pathname}`;
const SIGN_OUT_KEY = `sign-out ${baseUrl.pathname}`;

/** Precedes the secret, to detect that the pad was lost or that another site has replaced it. */
const MARKER = 'secret:';

/** How long a tab waits for the secret. No response arrives if all signed-in tabs were closed. */
const OFFER_TIMEOUT_MILLIS = 1_500;

const channel = new BroadcastChannel(TOKEN_KEY);

/** Resolves when this tab no longer expects the secret from another tab. */
let offer = Promise.resolve();
let stopWaiting = () => {};

const xor = (bytes, pad) => bytes.map((byte, position) => byte ^ pad[position]);
const parseBytes = text => Uint8Array.from(text.split(','), Number);

/** Returns the signed-in token's secret, or an empty string. */
export function storedToken() {
    const encrypted = parseBytes(sessionStorage.getItem(TOKEN_KEY) ?? '');
    const text = new TextDecoder().decode(xor(encrypted, parseBytes(window.name)));
    return text.startsWith(MARKER) ? text.slice(MARKER.length) : '';
}

/** Returns {@link storedToken}, after waiting for the secret if another tab may have it. */
export const tokenForRequest = () => offer.then(storedToken);

/** Sets the secret of this tab only. An empty string removes it. */
function storeToken(secret) {
    const bytes = new TextEncoder().encode(MARKER + secret);
    const pad = crypto.getRandomValues(new Uint8Array(bytes.length));
    window.name = pad.join();
    sessionStorage.setItem(TOKEN_KEY, xor(bytes, pad).join());
}

/** Returns the datacenter in which the user signed in. */
export const signInDatacenter = () =>
    sessionStorage.getItem(SIGN_IN_KEY)?.split(' ')[1] ?? config.datacenter;

/** Replaces the secret in all tabs. An empty secret selects the anonymous token. */
export function setTokenInAllTabs(secret) {
    localStorage.setItem(SIGN_IN_KEY, `${Date.now()} ${config.datacenter}`);
    applyStamp(SIGN_IN_KEY);
    storeToken(secret);
    stopWaiting();
}

export function removeTokenFromAllTabs() {
    localStorage.setItem(SIGN_OUT_KEY, Date.now());
    applyStamp(SIGN_OUT_KEY);
}

/** Removes the secret if a stamp has changed since the last call, and returns whether it has. */
function applyStamp(key) {
    const stamp = localStorage.getItem(key);
    if (stamp === null || stamp === sessionStorage.getItem(key)) {
        return false;
    }
    sessionStorage.setItem(key, stamp);
    storeToken('');
    return true;
}

const seenStamps = () => [SIGN_IN_KEY, SIGN_OUT_KEY].map(key => sessionStorage.getItem(key)).join();

const stampTime = key => Number.parseInt(sessionStorage.getItem(key) ?? '0');

function requestToken() {
    stopWaiting();
    if (storedToken()) {
        return;
    }
    channel.postMessage({request: true});
    if (stampTime(SIGN_IN_KEY) > stampTime(SIGN_OUT_KEY)) {
        ({promise: offer, resolve: stopWaiting} = Promise.withResolvers());
        setTimeout(stopWaiting, OFFER_TIMEOUT_MILLIS);
    }
}

/**
 * Starts to exchange the secret with other tabs. Call this before the first request.
 *
 * @param {{onChange: function(), onSignOut: function()}} listeners for the actions of other tabs
 */
export function connectTabs({onChange, onSignOut}) {
    const applyStamps = () => {
        const [signedOut, signedIn] = [SIGN_OUT_KEY, SIGN_IN_KEY].map(applyStamp);
        if (signedOut) {
            onSignOut();
        }
        if (signedOut || signedIn) {
            requestToken();
            onChange();
        }
    };
    // A page in the back/forward cache receives no storage events.
    addEventListener('storage', applyStamps);
    addEventListener('pageshow', applyStamps);
    channel.onmessage = ({data}) => {
        applyStamps();
        if (data.request && storedToken()) {
            channel.postMessage({offer: storedToken(), stamps: seenStamps()});
        } else if (data.offer && data.stamps === seenStamps() && !storedToken()) {
            storeToken(data.offer);
            stopWaiting();
            onChange();
        }
    };
    [SIGN_OUT_KEY, SIGN_IN_KEY].forEach(applyStamp);
    requestToken();
}
