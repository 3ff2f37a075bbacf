/** The health check types and their scheduling. */
@NullMarked
package registry.agent.check;

import org.jspecify.annotations.NullMarked;
