/** Computes the health summary that the web UI, the CLI, the metrics and the log report. */
@NullMarked
package registry.server.health.summary;

import org.jspecify.annotations.NullMarked;
