/** The services and checks registered on this agent, their persistence, and anti-entropy with the catalog. */
@NullMarked
package registry.agent.local;

import org.jspecify.annotations.NullMarked;
