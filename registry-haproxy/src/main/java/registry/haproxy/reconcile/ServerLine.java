package registry.haproxy.reconcile;

import java.util.Optional;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.ServerTls;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/** The formatting of {@code server} lines and their options. */
final class ServerLine {
    private ServerLine() {}

    /**
     * Returns a {@code server} line without the options that all servers of the backend share. An
     * empty {@code instance} produces a disabled placeholder.
     */
    static String of(String name, int id, Optional<DesiredServer> instance) {
        String server = "server " + name + " ";
        if (instance.isEmpty()) {
            return server + Endpoint.UNUSED + " id " + id + " disabled";
        }
        // A server line has no drain option, but a server with weight 0 also gets no new requests.
        int weight = instance.get().draining() ? 0 : instance.get().weight();
        return server + instance.get().endpoint() + " id " + id + " weight " + weight;
    }

    /**
     * Returns the options for passive health checks and TLS, followed by the service's {@code
     * server_options} setting. Each option is preceded by a space.
     */
    static String options(ServiceConfig service) {
        String userOptions = service.serverOptions().isEmpty() ? "" : " " + service.serverOptions();
        // If the service has both a backup service and a health check, mark a server as down at its
        // first connection error, so that failover does not wait for the check to fail.
        boolean usesPassiveChecks =
                service.standby() != null && service.check().type() != CheckType.NONE;
        String observe =
                usesPassiveChecks ? " observe layer4 error-limit 1 on-error mark-down" : "";
        return observe + tls(service) + userOptions;
    }

    private static String tls(ServiceConfig service) {
        ServerTls tls = service.serverTls();
        if (tls == null) {
            return "";
        }
        boolean verify = tls.verify().equals("required");
        var text = new StringBuilder(" ssl");
        text.append(verify ? " verify required ca-file " + tls.ca() : " verify none");
        if (tls.name() != null) {
            text.append(" sni str(" + tls.name() + ")");
            text.append(verify ? " verifyhost " + tls.name() : "");
            if (service.check().type() != CheckType.NONE) {
                text.append(" check-sni ").append(tls.name());
            }
        }
        if (tls.certificate() != null) {
            text.append(" crt ").append(tls.certificate());
        }
        return text.toString();
    }
}
