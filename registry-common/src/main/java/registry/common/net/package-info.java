/** Parsing and formatting of IP addresses, networks, ports and URLs. */
@NullMarked
package registry.common.net;

import org.jspecify.annotations.NullMarked;
