// Settings of the agent that serves the UI, and the datacenter that the user has selected.

const DATACENTER_KEY = 'datacenter';

/** The selected datacenter if it is not the agent's own, and otherwise an empty string. */
export const remoteDatacenter = sessionStorage.getItem(DATACENTER_KEY) ?? '';

/**
 * @type {{datacenter: string, node: string, domain: string, readOnly: boolean,
 *     dashboard: string, docsUrl: string}}
 */
export const config = {
    ...JSON.parse(document.querySelector('meta[name=agent]').content),
    // A remote datacenter is read-only, because agent endpoints ignore the dc parameter.
    ...(remoteDatacenter && {datacenter: remoteDatacenter, readOnly: true}),
};

/** Switches this tab to a datacenter. An empty name selects the agent's own. */
export function selectDatacenter(name) {
    sessionStorage.setItem(DATACENTER_KEY, name);
    location.reload();
}
