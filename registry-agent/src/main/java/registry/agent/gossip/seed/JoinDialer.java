package registry.agent.gossip.seed;

import java.io.EOFException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.NoRouteToHostException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import registry.agent.gossip.encryption.GossipSockets;
import registry.agent.gossip.protocol.Seed;
import registry.agent.gossip.transport.GossipTcp;
import registry.api.ApiException;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.net.HostPort;
import registry.common.net.IpAddresses;
import registry.common.util.Plurals;

/** A helper for {@code join} requests. Errors use Consul's format. */
public record JoinDialer(RetryJoin seeds, GossipSockets sockets) {
    /**
     * Connects to each address in turn, and adds it to {@link #seeds} if an agent responds. Returns the seeds at which
     * an agent responded, by requested address. A host name stands for all of its IP addresses. Blocks until all
     * addresses have been tried.
     *
     * @throws ApiException if no agent responded. The message contains one error for each address.
     */
    public Map<String, List<Seed>> addReachable(List<String> addresses) {
        Map<String, List<Seed>> reachable = new LinkedHashMap<>();
        List<String> errors = new ArrayList<>();
        for (String address : addresses) {
            List<InetSocketAddress> targets;
            try {
                targets = resolve(address);
            } catch (IOException e) {
                errors.add(e.getMessage());
                continue;
            }
            for (InetSocketAddress target : targets) {
                try {
                    dial(target);
                    reachable.computeIfAbsent(address, _ -> new ArrayList<>()).add(Seed.joinAddress(target));
                    seeds.add(address);
                } catch (IOException e) {
                    errors.add(e.getMessage());
                }
            }
        }
        if (reachable.isEmpty()) {
            throw failure(errors);
        }
        return reachable;
    }

    /** Returns the error for a join in which every address failed. */
    static ApiException failure(List<String> errors) {
        String count = Plurals.count(errors.size(), "error");
        return ApiException.rejected("%s occurred:\n\t* %s\n\n".formatted(count, String.join("\n\t* ", errors)));
    }

    private List<InetSocketAddress> resolve(String address) throws IOException {
        String host = HostPort.parse(address, 0).host();
        try {
            return seeds.resolve(address);
        } catch (UnknownHostException e) {
            throw new IOException("Failed to resolve " + host + ": lookup " + host + ": no such host", e);
        }
    }

    private void dial(InetSocketAddress target) throws IOException {
        String ip = IpAddresses.shortest(target.getAddress());
        try {
            sockets.probe(target, GossipTcp.CONNECT_TIMEOUT_MILLIS);
        } catch (HandshakeRejectedException e) {
            throw new IOException("Failed to join " + ip + ": " + e.getMessage(), e);
        } catch (IOException e) {
            String reason = switch (e) {
                case ConnectException _ -> "connect: connection refused";
                case NoRouteToHostException _ -> "connect: no route to host";
                case SocketTimeoutException _ -> "i/o timeout";
                case EOFException _ -> "the peer closed the connection; check that the address is a gossip port";
                default -> Objects.requireNonNullElse(e.getMessage(), e.toString());
            };
            throw new IOException(
                    "Failed to join %s: dial tcp %s: %s"
                            .formatted(ip, IpAddresses.withPort(ip, target.getPort()), reason),
                    e);
        }
    }
}
