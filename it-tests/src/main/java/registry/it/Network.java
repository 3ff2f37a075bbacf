package registry.it;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import registry.common.harness.CleanupReaper;

/**
 * A virtual network with one namespace per node. The namespaces are connected by a bridge and isolated from the host's
 * network. This class can drop packets between any two nodes in either direction, and add latency to a node.
 *
 * <p>Namespaces are left behind if both the JVM and its {@link CleanupReaper} are killed. Their names contain the JVM's
 * PID and start time, so that a later run can identify and delete them.
 */
final class Network implements AutoCloseable {
    private static final String NAME = "registry-it";
    private static final String PREFIX = "10.42.0.";
    private static final String NAMESPACES = "/run/netns";
    private static final AtomicInteger COUNT = new AtomicInteger();

    /**
     * A one-line shell function that deletes every namespace whose name starts with $1, after killing the processes in
     * that namespace.
     */
    private static final String SWEEP = """
            sweep() { \
                for ns in $(ip netns list | cut -d' ' -f1 | grep "^$1"); do \
                    ip netns pids $ns | xargs -r kill -9 2>/dev/null; \
                    ip netns del $ns; \
                done; \
                return 0; \
            }
            """;

    /**
     * A script that deletes the namespaces left behind by earlier runs. A namespace is stale if the PID and start time
     * in its name match no running process.
     */
    private static final String SWEEP_STALE = SWEEP + """
                    for ns in $(ip netns list | cut -d' ' -f1 | grep "^registry-it-"); do
                        rest=${ns#registry-it-}
                        pid=${rest%%-*}
                        rest=${rest#*-}
                        began=$(sed 's/.*) //' /proc/$pid/stat 2>/dev/null | cut -d' ' -f20)
                        [ "$began" = "${rest%%-*}" ] || sweep "$ns"
                    done
                    """;

    private static final String ADD_HOST = """
            ip netns add NODE
            ip -n NODE link set lo up
            ip -n HUB link add pNUMBER type veth peer name eth0 netns NODE
            ip -n HUB link set pNUMBER master br0 up
            ip -n NODE addr add ADDRESS/24 dev eth0
            ip -n NODE link set eth0 up
            """;

    /** A script that reconnects a node to the bridge through a {@link DelayLine}. */
    private static final String ADD_DELAY = """
            set -e
            ip -n HUB link add dNUMBER type bridge
            ip -n HUB link set dNUMBER up
            ip -n HUB link set iNUMBER master dNUMBER up
            ip -n HUB link set oNUMBER master br0 up
            ip -n HUB link set pNUMBER master dNUMBER
            """;

    private static final String REMOVE_DELAY = """
            ip -n HUB link set pNUMBER master br0
            ip -n HUB link del dNUMBER
            """;

    private final String name;
    private final List<String> nodes = new ArrayList<>();

    /** The percentage of packets to drop, by receiver address and then by sender address. */
    private final Map<String, Map<String, Integer>> lossPercentages = new TreeMap<>();

    private final List<String> withoutUdp = new ArrayList<>();

    /** The addresses that may not connect to a host's port 8300, keyed by the host's address. */
    private final Map<String, List<String>> blockedRpcSenders = new TreeMap<>();

    private final Map<String, DelayLine> delayed = new TreeMap<>();

    /**
     * Creates a network with {@code size} hosts.
     *
     * @throws IOException if network namespaces cannot be created, for example without root, or if {@code nft} is
     *     missing
     */
    Network(int size) throws IOException {
        long pid = ProcessHandle.current().pid();
        name = "%s-%d-%s-%d-".formatted(NAME, pid, CleanupReaper.startTime(pid), COUNT.incrementAndGet());
        CleanupReaper.runOnExit(SWEEP.strip() + "; sweep " + name);
        var script = new StringBuilder(SWEEP_STALE + "set -e\nnft --version >/dev/null\n");
        script.append("ip netns add HUB\nip -n HUB link add br0 type bridge\n");
        script.append("ip -n HUB link set br0 up\n");
        for (int i = 0; i < size; i++) {
            script.append(allocateHost());
        }
        try {
            sh(script.toString().replace("HUB", hub()));
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    /** Connects one more host to the bridge and returns its address. */
    synchronized String addHost() throws IOException {
        sh("set -e\n" + allocateHost().replace("HUB", hub()));
        return nodes.getLast();
    }

    /** Allocates the next address and returns the script that creates its namespace. */
    private String allocateHost() {
        String address = PREFIX + (nodes.size() + 1);
        nodes.add(address);
        return ADD_HOST.replace("NODE", namespace(address))
                .replace("NUMBER", number(address))
                .replace("ADDRESS", address);
    }

    /** Returns the addresses of all hosts. */
    List<String> addresses() {
        return List.copyOf(nodes);
    }

    private String hub() {
        return name + "hub";
    }

    private String namespace(String address) {
        return name + number(address);
    }

    private static String number(String address) {
        return address.substring(PREFIX.length());
    }

    Path namespaceFile(String address) {
        return Path.of(NAMESPACES, namespace(address));
    }

    /**
     * Returns the arguments to put before a command to run it in the network namespace of the given address. The
     * command runs without an intermediate process, and it sees the same mounts as this JVM.
     */
    List<String> commandPrefix(String address) {
        return List.of("nsenter", "--net=" + namespaceFile(address));
    }

    /** Drops a percentage of the packets from one node to another. Takes effect on {@link #apply}. */
    synchronized void lose(String from, String to, int percent) {
        lossPercentages.computeIfAbsent(to, receiver -> new TreeMap<>()).put(from, percent);
    }

    /**
     * Drops all UDP packets that the node at {@code address} receives from other hosts. Takes effect on {@link #apply}.
     */
    synchronized void blockUdp(String address) {
        withoutUdp.add(address);
    }

    /**
     * Drops all packets from one node to port 8300 of another, including those of established connections. Takes effect
     * on {@link #apply}.
     */
    synchronized void blockRpcPort(String from, String to) {
        blockedRpcSenders.computeIfAbsent(to, receiver -> new ArrayList<>()).add(from);
    }

    /** Adds latency to every frame that the given node exchanges with other hosts. Takes effect immediately. */
    synchronized void delay(String node, Duration latency) {
        String number = number(node);
        try {
            DelayLine line = delayed.get(node);
            if (line == null) {
                line = DelayLine.open(Path.of(NAMESPACES, hub()), "i" + number, "o" + number);
                delayed.put(node, line);
                sh(ADD_DELAY.replace("HUB", hub()).replace("NUMBER", number));
            }
            line.setDelay(latency);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    synchronized void heal() {
        lossPercentages.clear();
        withoutUdp.clear();
        blockedRpcSenders.clear();
        apply();
        try {
            for (String node : delayed.keySet()) {
                sh(REMOVE_DELAY.replace("HUB", hub()).replace("NUMBER", number(node)));
                delayed.get(node).close();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        delayed.clear();
    }

    /** Installs the firewall rules for all configured faults. */
    synchronized void apply() {
        var script = new StringBuilder();
        for (String node : nodes) {
            script.append("nsenter --net=").append(namespaceFile(node)).append(" nft -f - <<E || exit\n");
            script.append(rules(node)).append("E\n");
        }
        try {
            sh(script.toString());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Returns an nftables script that atomically replaces the node's rules. Packets are dropped at the receiver to
     * simulate real packet loss. Dropping them at the sender would report an error to the sending process.
     */
    private String rules(String node) {
        var rules = new StringBuilder();
        lossPercentages.getOrDefault(node, Map.of()).forEach((from, percent) -> {
            rules.append("    ip saddr ").append(from);
            if (percent < 100) {
                rules.append(" numgen random mod 100 < ").append(percent);
            }
            rules.append(" drop\n");
        });
        for (String from : blockedRpcSenders.getOrDefault(node, List.of())) {
            rules.append("    ip saddr ").append(from).append(" tcp dport 8300 drop\n");
        }
        if (withoutUdp.contains(node)) {
            rules.append("    iifname eth0 meta l4proto udp drop\n");
        }
        return """
        add table ip faults
        delete table ip faults
        table ip faults {
          chain arriving {
            type filter hook input priority 0
        RULES  }
        }
        """.replace("RULES", rules);
    }

    private static void sh(String script, String... args) throws IOException {
        var command = new ArrayList<>(List.of("sh", "-c", script, "network"));
        command.addAll(List.of(args));
        Launcher.Result result = Launcher.run(command, Map.of("PATH", "/usr/sbin:/sbin:/usr/bin:/bin"), "");
        if (result.exit() != 0) {
            throw new IOException(
                    "failed to configure network namespaces: " + result.all().strip());
        }
    }

    @Override
    public void close() throws IOException {
        for (DelayLine line : delayed.values()) {
            line.close();
        }
        sh(SWEEP + "sweep \"$1\"", name);
    }
}
