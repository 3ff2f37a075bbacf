package registry.it.faults;

import static org.awaitility.Awaitility.await;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;

/**
 * Starts agents of other clusters on the network of the cluster under test. These agents are called guests. Each of
 * them registers {@link DiscoveryWorkload#FOREIGN_SERVICE}.
 *
 * <p>This class can also start former servers of the cluster under test as guests. Those servers do not register the
 * foreign service.
 */
final class OtherClusters {

    private final Cluster cluster;
    private final List<Node> guests = new ArrayList<>();
    private int guestCount;

    OtherClusters(Cluster cluster) {
        this.cluster = cluster;
    }

    /** Starts a server that bootstraps a cluster of its own, and waits until it is the leader. */
    Node startServer(String address) {
        Node server = prepare(address, Map.of("server", true, "bootstrap_expect", 1));
        server.restart();
        return server;
    }

    /** Starts a client agent that joins the given server, and waits until the client responds or exits. */
    Node startClient(String address, Node server) {
        Node client = prepare(address, Map.of("retry_join", List.of(server.address())));
        client.spawn();
        awaitRunning(client);
        return client;
    }

    /**
     * Starts a server that bootstraps its own cluster, then restarts it with that data and makes it join the cluster
     * under test.
     */
    Node joinServerWithOwnData() {
        Node stray = startServer(cluster.addHost());
        stray.kill();
        stray.agent().reconfigure("bootstrap_expect", cluster.servers().size());
        stray.agent().reconfigure("retry_join", serverAddresses());
        stray.spawn();
        awaitRunning(stray);
        return stray;
    }

    /**
     * Starts a copy of each stopped server with the same name, address and data. Waits until each copy responds or
     * exits. The copies use different HTTP and DNS ports than the originals, so the workloads cannot send requests to
     * them directly.
     */
    void startOldServers(List<Node> servers) {
        var config =
                Map.of("server", true, "bootstrap_expect", cluster.servers().size(), "retry_join", serverAddresses());
        var started = new ArrayList<Node>();
        for (Node server : servers) {
            Node guest = cluster.prepareGuest(server.name(), server.address(), config);
            guests.add(guest);
            guest.copyDataFrom(server);
            guest.spawn();
            started.add(guest);
        }
        started.forEach(OtherClusters::awaitRunning);
    }

    /** Kills all agents that this object has started. */
    void stop() {
        guests.forEach(cluster::removeGuest);
        guests.clear();
    }

    private Node prepare(String address, Map<String, Object> settings) {
        var config = new HashMap<>(settings);
        config.put("service", DiscoveryWorkload.FOREIGN_SERVICE);
        Node guest = cluster.prepareGuest("guest-" + ++guestCount, address, config);
        guests.add(guest);
        return guest;
    }

    private List<String> serverAddresses() {
        return cluster.servers().stream().map(Node::address).toList();
    }

    private static void awaitRunning(Node node) {
        await().until(() -> node.isResponding() || !node.agent().isAlive());
    }
}
