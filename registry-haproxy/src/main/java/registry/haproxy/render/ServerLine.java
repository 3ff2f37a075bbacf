package registry.haproxy.render;

import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.ServerTls;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.Slot;

/** The formatting of {@code server} lines and their options. */
final class ServerLine {
    private ServerLine() {}

    /** Returns the {@code server} line of a free slot, without the shared options. */
    static String placeholder(int number, int weight) {
        return of(number, Endpoint.UNUSED, weight) + " disabled";
    }

    /** Returns a {@code server} line without the options that all servers of the backend share. */
    static String of(int number, DesiredServer instance) {
        // A server line has no drain option, but a server with weight 0 also gets no new requests.
        int weight = instance.draining() ? 0 : instance.weight();
        return of(number, instance.endpoint(), weight);
    }

    private static String of(int number, Endpoint endpoint, int weight) {
        return "server " + Slot.nameOf(number) + " " + endpoint + " id " + number + " weight " + weight;
    }

    /** Returns the TLS options and the {@code server_options}, each preceded by a space. */
    static String options(ServiceConfig service) {
        return tls(service)
                + (service.servers().options().isEmpty()
                        ? ""
                        : " " + service.servers().options());
    }

    private static String tls(ServiceConfig service) {
        ServerTls tls = service.servers().tls();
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
