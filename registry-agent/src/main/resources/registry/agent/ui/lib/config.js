// Settings of the agent that serves the UI, and the datacenter that the user has selected.

const settings = JSON.parse(document.querySelector('meta[name=agent]').content);

/** The agent's base URL. It includes the path prefix of a reverse proxy, if there is one. */
export const baseUrl = new URL('../', location.href.replace(/[?#].*/, ''));

// The datacenter is part of the URL, so that a link opens the same datacenter in a new tab.
const selected = new URLSearchParams(location.search).get('dc') ?? '';

/** The selected datacenter if it is not the agent's own, and otherwise an empty string. */
export const remoteDatacenter = selected === settings.datacenter ? '' : selected;

/**
 * @type {{datacenter: string, node: string, domain: string, dnsPort: number, readOnly: boolean,
 *     dashboard: string, docsUrl: string}}
 */
export const config = {
    ...settings,
    // A remote datacenter is read-only, because agent endpoints ignore the dc parameter.
    ...(remoteDatacenter && {datacenter: remoteDatacenter, readOnly: true}),
};

/** Replaces the current page with a page of a datacenter. Only another datacenter reloads it. */
export function redirectToDatacenter(dc, hash) {
    location.replace(dc === config.datacenter ? hash : `?${new URLSearchParams({dc})}${hash}`);
}

/** Loads the current page for another datacenter. */
export function selectDatacenter(dc) {
    location.search = new URLSearchParams({dc});
}
