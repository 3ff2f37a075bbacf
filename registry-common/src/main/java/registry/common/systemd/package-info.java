/** Readiness, status and watchdog notifications for systemd. */
@NullMarked
package registry.common.systemd;

import org.jspecify.annotations.NullMarked;
