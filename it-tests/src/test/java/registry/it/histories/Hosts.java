package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;

/**
 * The hosts of an {@link OperatedCluster}, and the routes by which agents join its servers. Closing the {@link Cluster}
 * stops the proxies.
 */
final class Hosts {
    private static final int GOSSIP_PORT = 8301;

    private final Cluster cluster;
    private final Path directory;
    private @Nullable Node proxyHost;
    private int lastProxyPort = 9000;

    Hosts(Cluster cluster, Path directory) {
        this.cluster = cluster;
        this.directory = directory;
    }

    /** Adds a host with two interfaces, and returns its first address, which is higher than all earlier ones. */
    String add() {
        String address = cluster.addHost();
        Node host = cluster.prepareGuest("host", address, Map.of());
        run(host, """
                ip link add eth1 type veth peer name eth2
                ip addr add %s/32 dev eth1
                ip addr add %s/32 dev eth1
                ip link set eth1 up
                ip link set eth2 up
                """.formatted(secondAddress(address), thirdAddress(address)));
        cluster.removeGuest(host);
        return address;
    }

    /** The address is in the same subnet, so that other hosts need no route to it. */
    private static String secondAddress(String address) {
        int start = address.lastIndexOf('.') + 1;
        return address.substring(0, start) + (100 + Integer.parseInt(address.substring(start)));
    }

    private static String thirdAddress(String address) {
        return secondAddress(secondAddress(address));
    }

    /** Makes a stopped agent join the servers with these advertised addresses through the given route. */
    void configureJoin(Node agent, JoinRoute route, List<String> servers) {
        try {
            List<String> joinAddresses = switch (route) {
                case ADVERTISED_ADDRESS -> servers;
                case SECOND_INTERFACE ->
                    servers.stream().map(Hosts::secondAddress).toList();
                case NAME_WITH_TWO_ADDRESSES -> defineNames(agent, servers, UnaryOperator.identity());
                case NAME_WITH_TWO_OTHER_ADDRESSES -> defineNames(agent, servers, Hosts::thirdAddress);
                case TCP_PROXY -> List.of(startProxy(servers));
            };
            agent.agent().reconfigure("retry_join", joinAddresses);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Gives the agent its own {@code /etc/hosts}, and returns the servers' names in that file. Each name has a server's
     * second address and its {@code otherAddress}.
     */
    private List<String> defineNames(Node agent, List<String> servers, UnaryOperator<String> otherAddress)
            throws IOException {
        var names = new ArrayList<String>();
        var lines = new ArrayList<>(List.of("127.0.0.1 localhost"));
        for (String server : servers) {
            String name = "server" + names.size() + ".test";
            names.add(name);
            lines.add(secondAddress(server) + " " + name);
            lines.add(otherAddress.apply(server) + " " + name);
        }
        Path files = agent.agent().directory();
        Files.write(files.resolve("hosts"), lines);
        Path launcher = Files.writeString(
                files.resolve("registry"), """
                #!/bin/sh
                exec unshare -m sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' '%s' '%s' "$@"
                """.formatted(files.resolve("hosts"), Launcher.registry()));
        Files.setPosixFilePermissions(launcher, PosixFilePermissions.fromString("rwx------"));
        agent.agent().command(launcher);
        return names;
    }

    /** Starts a proxy for the servers' gossip ports, and returns its address and port. */
    private String startProxy(List<String> servers) throws IOException {
        if (proxyHost == null) {
            proxyHost = cluster.prepareGuest("proxy", cluster.addHost(), Map.of());
        }
        String address = proxyHost.address() + ":" + ++lastProxyPort;
        String serverLines = servers.stream()
                .map(server -> "  server %s %s:%d\n".formatted(server, server, GOSSIP_PORT))
                .collect(Collectors.joining());
        Path config = Files.writeString(
                directory.resolve("haproxy-" + lastProxyPort + ".cfg"), """
                global
                  maxconn 100
                listen gossip
                  bind %s
                  balance roundrobin
                  option redispatch 1
                  timeout connect 5s
                  timeout client 1h
                  timeout server 1h
                """.formatted(address) + serverLines);
        run(proxyHost, "haproxy -D -f '" + config + "'");
        return address;
    }

    private static void run(Node host, String script) {
        var command = new ArrayList<>(host.commandPrefix());
        command.addAll(List.of("sh", "-ec", script));
        Launcher.Result result = Launcher.run(command, Map.of("PATH", System.getenv("PATH") + ":/usr/sbin:/sbin"), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }
}
