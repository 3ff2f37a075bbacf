/** The input file, checked, and the template of HAProxy's configuration. */
@NullMarked
package registry.haproxy.config;

import org.jspecify.annotations.NullMarked;
