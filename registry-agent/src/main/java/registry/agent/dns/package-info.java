/** The DNS interface, which serves the catalog under the Consul domain and forwards other names to recursors. */
@NullMarked
package registry.agent.dns;

import org.jspecify.annotations.NullMarked;
