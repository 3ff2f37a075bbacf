/** The HTTP and HTTPS listeners, and the fair scheduling of their connections. */
@NullMarked
package registry.agent.http.listener;

import org.jspecify.annotations.NullMarked;
