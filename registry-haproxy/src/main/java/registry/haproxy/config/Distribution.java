package registry.haproxy.config;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import registry.haproxy.config.ControllerConfig.Installation;

/** The paths of the HAProxy that a Linux distribution's {@code haproxy.service} starts. */
public final class Distribution {
    /** The file that identifies that HAProxy. A second HAProxy on the host must not get its master socket. */
    static final Path CONFIG = Path.of("/etc/haproxy/haproxy.cfg");

    /** The path in HAProxy's own unit file, {@code admin/systemd/haproxy.service.in}. */
    private static final Path MASTER_SOCKET = Path.of("/run/haproxy-master.sock");

    private Distribution() {}

    /**
     * Returns the configured master socket. If there is none, returns the distribution's, which need not exist, or null
     * for another HAProxy.
     */
    public static @Nullable Path masterSocket(Installation installation) {
        boolean isDistribution =
                installation.config().equals(CONFIG) || installation.files().contains(CONFIG);
        return installation.masterSocket() == null && isDistribution ? MASTER_SOCKET : installation.masterSocket();
    }
}
