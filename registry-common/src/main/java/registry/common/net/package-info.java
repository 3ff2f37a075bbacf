/** IP addresses, networks and ports, as people write them. */
@NullMarked
package registry.common.net;

import org.jspecify.annotations.NullMarked;
