package registry.haproxy.reconcile;

import java.util.Optional;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.ServerTls;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/** What the configuration and the runtime API say of one server. */
final class ServerLine {
    private ServerLine() {}

    /** The line of a server; without a member it is kept free for one. */
    static String of(String name, int id, Optional<DesiredServer> member) {
        String server = "server " + name + " ";
        if (member.isEmpty()) {
            return server + Endpoint.UNUSED + " id " + id + " disabled";
        }
        // A server line can't say "drain", but a server with weight 0 gets no new requests either.
        int weight = member.get().draining() ? 0 : member.get().weight();
        return server + member.get().endpoint() + " id " + id + " weight " + weight;
    }

    /** All that holds for each server of the service alike, with a blank before each option. */
    static String options(ServiceConfig service) {
        String more = service.serverOptions().isEmpty() ? "" : " " + service.serverOptions();
        // With a backup no request has to wait until the checks have found all servers dead.
        boolean watched = service.standby() != null && service.check().type() != CheckType.NONE;
        String observe = watched ? " observe layer4 error-limit 1 on-error mark-down" : "";
        return observe + tls(service) + more;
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
