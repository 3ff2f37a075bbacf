/** The agent's metrics and their export as Consul-compatible JSON, to Prometheus and to statsd. */
@NullMarked
package registry.agent.metrics;

import org.jspecify.annotations.NullMarked;
