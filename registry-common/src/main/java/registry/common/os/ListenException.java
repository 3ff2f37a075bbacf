package registry.common.os;

import java.io.IOException;

/** Says which address can't be listened on, which setting chose it, and what to do. */
public final class ListenException extends IOException {
    private static final long serialVersionUID = 1;

    /**
     * @param setting such as {@code ports.http}
     * @param network {@code tcp} or {@code udp}
     */
    public ListenException(
            String setting, String network, String address, int port, Throwable cause) {
        super(
                "%s: listen %s %s:%d: %s"
                        .formatted(
                                setting,
                                network,
                                address,
                                port,
                                explained(String.valueOf(cause.getMessage()))),
                cause);
    }

    private static String explained(String reason) {
        return switch (reason) {
            case "Address already in use" ->
                    reason + ": end the program that uses it, or choose another port";
            case "Cannot assign requested address" ->
                    reason + ": this machine does not have that address";
            case "Permission denied" ->
                    reason + ": ports below 1024 need root or CAP_NET_BIND_SERVICE";
            default -> reason;
        };
    }
}
