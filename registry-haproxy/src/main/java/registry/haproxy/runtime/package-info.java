/** HAProxy's processes and sockets, and the commands that change a running HAProxy. */
@NullMarked
package registry.haproxy.runtime;

import org.jspecify.annotations.NullMarked;
