/** The cluster health summary, which is shown in the web UI, the CLI, the metrics and the log. */
@NullMarked
package registry.server.health.summary;

import org.jspecify.annotations.NullMarked;
