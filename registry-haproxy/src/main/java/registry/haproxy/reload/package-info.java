/**
 * HAProxy reloads: validating and writing a configuration, observing which one is loaded, deciding when to reload, and
 * draining old workers.
 */
@NullMarked
package registry.haproxy.reload;

import org.jspecify.annotations.NullMarked;
