/** Routes whose answers are the servers'. */
@NullMarked
package registry.agent.http.forward;

import org.jspecify.annotations.NullMarked;
