package registry.haproxy.reconcile;

import java.nio.file.Path;

/**
 * The contents of haproxy.cfg and of the server state file that it refers to.
 *
 * @param version see {@link ConfigRenderer#version}
 */
record RenderedConfig(long version, String text, Path stateFile, String serverStates) {}
