package registry.cli.testcluster;

import java.net.InetAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import registry.common.net.IpAddresses;

/**
 * The size, addresses and files of a test cluster. The ports are consecutive: first the control API, and then the ports
 * of each agent.
 *
 * @param listen the address of the control API and of the agents' HTTP and DNS listeners
 * @param extraConfigFiles the user's configuration files, which every agent loads
 */
record ClusterLayout(
        int servers, int clients, InetAddress listen, int controlPort, Path directory, List<String> extraConfigFiles) {
    /** The address of all gossip and RPC listeners. */
    static final String PEER_HOST = "127.0.0.1";

    /** The listeners of an agent, in the order of their ports. */
    enum Listener {
        HTTP,
        DNS,
        GOSSIP,
        RPC
    }

    /** Returns the generated configuration file. */
    Path settingsFile() {
        return directory.resolve("settings.json");
    }

    /** Returns the configuration files of every agent, in the order of loading. */
    List<String> configFiles() {
        return Stream.concat(Stream.of(settingsFile().toString()), extraConfigFiles.stream())
                .toList();
    }

    static int portCount(int agents) {
        return 1 + agents * Listener.values().length;
    }

    /** Returns a port of the agent with the given index. The servers come first. */
    int port(int agent, Listener listener) {
        return controlPort + portCount(agent) + listener.ordinal();
    }

    /**
     * Returns the {@code HOST:PORT} at which a test reaches a port on {@link #listen}. The wildcard address is reported
     * as loopback, which is also correct for a container's published ports.
     */
    String clientAddress(int port) {
        return IpAddresses.withPort(listen.isAnyLocalAddress() ? PEER_HOST : IpAddresses.shortest(listen), port);
    }
}
