/**
 * Health notifications: which problems to report, when, and in what words. A watch of the type {@code health} delivers
 * them.
 */
@NullMarked
package registry.agent.notification;

import org.jspecify.annotations.NullMarked;
