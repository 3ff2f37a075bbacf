/** The ACL tokens that the agent uses for its own requests. */
@NullMarked
package registry.agent.token;

import org.jspecify.annotations.NullMarked;
