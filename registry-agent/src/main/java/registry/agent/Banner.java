package registry.agent;

import java.io.PrintStream;
import registry.agent.config.AgentConfig;
import registry.agent.config.AgentConfig.Ports;
import registry.api.Node;
import registry.api.compat.ConsulVersion;

/** The startup banner, which is printed in Consul's format before the log output. */
final class Banner {
    private Banner() {}

    static void print(PrintStream out, AgentConfig config, Node node, boolean encrypted) {
        Ports ports = config.ports();
        line(out, "Version", "'" + ConsulVersion.TEXT + "' (registry " + Version.REGISTRY + ")");
        line(out, "Node ID", "'" + node.id() + "'");
        line(out, "Node name", "'" + config.node().name() + "'");
        line(out, "Datacenter", "'" + config.node().datacenter() + "' (Segment: '<all>')");
        line(
                out,
                "Server",
                config.node().server() + " (Bootstrap: " + (config.server().bootstrapExpect() == 1) + ")");
        line(
                out,
                "Client Addr",
                "%s (HTTP: %d, HTTPS: %d, DNS: %d)"
                        .formatted(config.http().addresses(), ports.http(), ports.https(), ports.dns()));
        line(
                out,
                "Cluster Addr",
                "%s (LAN: %d, WAN: %d)".formatted(config.addresses().advertise(), ports.serfLan(), ports.serfWan()));
        line(
                out,
                "Encrypt",
                "Gossip: %s, TLS-Outgoing: %s, TLS-Incoming: %s"
                        .formatted(
                                encrypted,
                                config.rpcTls().verifyOutgoing(),
                                config.rpcTls().verifyIncoming()));
        out.println();
        out.println("==> Log data will now stream in as it occurs:");
        out.println();
        out.flush();
    }

    private static void line(PrintStream out, String label, String value) {
        out.println(" ".repeat(Math.max(0, 15 - label.length())) + label + ": " + value);
    }
}
