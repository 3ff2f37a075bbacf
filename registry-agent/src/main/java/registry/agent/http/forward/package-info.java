/** The HTTP routes that are forwarded to the servers. */
@NullMarked
package registry.agent.http.forward;

import org.jspecify.annotations.NullMarked;
