/** Parsing and validation of the controller's configuration file and of HAProxy templates. */
@NullMarked
package registry.haproxy.config;

import org.jspecify.annotations.NullMarked;
