/** The HTTP routes that this agent serves locally. */
@NullMarked
package registry.agent.http.local;

import org.jspecify.annotations.NullMarked;
