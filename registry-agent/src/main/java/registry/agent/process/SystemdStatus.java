package registry.agent.process;

import static registry.common.util.Plurals.count;

import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.client.RegistryClient;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.MembershipView.State;
import registry.common.net.IpAddresses;
import registry.common.systemd.SystemdNotifier;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * A background task that reports this agent's readiness and status line to systemd and sends watchdog pings. It runs
 * only under systemd. Pings are skipped while the agent's HTTP API is unresponsive, so that systemd restarts a hung
 * agent.
 */
public final class SystemdStatus implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(SystemdStatus.class);
    private static final Duration STATUS_INTERVAL = Duration.ofSeconds(2);

    private final SystemdNotifier systemd;
    private final Loop loop = new Loop("systemd", Clock.PLATFORM, _ -> report());
    private volatile Supplier<String> text = () -> "starting: opening the data directory";
    private volatile @Nullable RegistryClient api;
    private volatile boolean ready;

    public SystemdStatus(SystemdNotifier systemd) {
        this.systemd = systemd;
        if (systemd.isEnabled()) {
            // Only a slow start reports its steps. Otherwise READY=1 comes first, as in Consul.
            Clock.PLATFORM.after(interval(), loop::start);
        }
    }

    public void starting(String step) {
        text = () -> "starting: " + step;
    }

    /**
     * Marks the agent as ready and enables watchdog pings.
     *
     * @param api a client that is used to check that this agent's HTTP API responds before each watchdog ping, or null
     *     to skip that check
     * @param text the supplier of the status line
     */
    public void ready(@Nullable RegistryClient api, Supplier<String> text) {
        this.api = api;
        this.text = text;
        systemd.alive();
        systemd.status(text.get());
        ready = true;
    }

    public void reloading() {
        systemd.reloading();
    }

    public void reloaded() {
        systemd.reloaded();
    }

    public void stopping() {
        text = () -> "stopping";
        systemd.stopping();
    }

    @Override
    public void close() {
        loop.close();
    }

    private Duration report() {
        systemd.status(text.get());
        if (ready && systemd.isPingDue() && checkApi()) {
            systemd.alive();
        }
        return interval();
    }

    private Duration interval() {
        long watchdog = systemd.watchdog().toNanos();
        return watchdog == 0 ? STATUS_INTERVAL : Duration.ofNanos(Math.min(STATUS_INTERVAL.toNanos(), watchdog / 6));
    }

    private boolean checkApi() {
        RegistryClient client = api;
        if (client == null || probe(client, systemd.watchdog().dividedBy(3))) {
            return true;
        }
        log.warn(
                "skipping systemd watchdog ping because the local HTTP API is not responding: address={}",
                client.agent());
        return false;
    }

    /**
     * Sends a request, and returns whether the HTTP API is responsive. Only a refused connection or a timeout counts as
     * unresponsive. Any other outcome counts as responsive, even if the request is rejected by a limit or because the
     * endpoint is blocked.
     */
    static boolean probe(RegistryClient api, Duration timeout) {
        try {
            // Use an endpoint that requires no ACL token. Resolving a token would make this check
            // depend on the servers being reachable.
            api.get("/v1/agent/version", timeout);
            return true;
        } catch (ConnectException | SocketTimeoutException e) {
            return false;
        } catch (IOException e) {
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return true;
        }
    }

    /**
     * Returns the status line that {@code systemctl status} shows.
     *
     * @param expect the value of {@code bootstrap_expect}; 0 on a client agent
     * @param leaderAddress the leader's RPC address, or empty if there is no leader
     */
    public static String describe(
            boolean server, int expect, Optional<String> leaderAddress, List<Peer> members, int services) {
        List<Peer> servers = members.stream()
                .filter(peer -> peer.server() && peer.state() == State.ALIVE)
                .toList();
        String registered = count(services, "service");
        if (!server) {
            return servers.isEmpty()
                    ? "waiting for a server: none is reachable; " + registered
                    : "%s, %s".formatted(count(servers.size(), "server"), registered);
        }
        if (leaderAddress.isPresent()) {
            String leader = leaderAddress.get();
            String name = servers.stream()
                    .filter(peer -> leader.equals(IpAddresses.withPort(peer.address(), peer.rpcPort())))
                    .map(Peer::name)
                    .findFirst()
                    .orElse(leader);
            return "leader %s, %s, %s".formatted(name, count(Math.max(1, servers.size()), "server"), registered);
        }
        int missing = expect - servers.size();
        return missing > 0
                ? "waiting for %s: %d of %d found".formatted(count(missing, "more server"), servers.size(), expect)
                : "waiting for a leader among " + count(servers.size(), "server");
    }
}
