// The browser globals that some modules of the UI use while they load. Import this file before such
// a module. Code that depends on a browser is tested in Chromium; see UiIT.
Object.assign(globalThis, {
    addEventListener() {},
    // An open channel would keep Node.js running.
    BroadcastChannel: class {},
    document: {
        addEventListener() {},
        querySelector: () => ({content: '{"datacenter": "dc1"}'}),
    },
    history: {state: {}},
    location: new URL('https://proxy.example/registry/ui/?dc=dc2'),
});
