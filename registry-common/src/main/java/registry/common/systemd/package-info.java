/** What a program says to systemd when it runs as a service. */
@NullMarked
package registry.common.systemd;

import org.jspecify.annotations.NullMarked;
