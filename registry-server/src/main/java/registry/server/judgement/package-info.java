/** Computes the health summary that the web UI, the CLI, the metrics and the log report. */
@NullMarked
package registry.server.judgement;

import org.jspecify.annotations.NullMarked;
