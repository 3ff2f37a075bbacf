package registry.haproxy.reconcile;

import java.nio.file.Path;

/**
 * The contents of haproxy.cfg and of the server state file that it refers to.
 *
 * @param version the configuration version, as described in {@link ConfigRenderer#version}
 */
record RenderedConfig(long version, String text, Path stateFile, String serverStates) {}
