package registry.common.os;

import java.io.IOException;

/** A failure to bind a listener. The message names the setting and the address, and adds a hint for common causes. */
public final class ListenException extends IOException {
    /**
     * Creates the exception.
     *
     * @param setting the configuration key of the port, such as {@code ports.http}
     * @param network {@code tcp} or {@code udp}
     */
    public ListenException(String setting, String network, String address, int port, Throwable cause) {
        super(
                "%s: listen %s %s:%d: %s"
                        .formatted(setting, network, address, port, cause.getMessage() + remedy(cause, port)),
                cause);
    }

    private static String remedy(Throwable cause, int port) {
        if (SystemError.ADDRESS_IN_USE.matches(cause)) {
            return "; stop the process that uses the port, or choose another port";
        }
        if (SystemError.ADDRESS_NOT_AVAILABLE.matches(cause)) {
            return "; use the address of one of this host's network interfaces";
        }
        return SystemError.PERMISSION_DENIED.matches(cause)
                ? "; to use a port below 1024, set AmbientCapabilities=CAP_NET_BIND_SERVICE in the "
                        + "systemd unit, or run \"sysctl net.ipv4.ip_unprivileged_port_start=%d\"".formatted(port)
                        + " (setcap has no effect, because this command is a shell script)"
                : "";
    }
}
