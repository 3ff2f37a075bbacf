package registry.server.autopilot;

import java.util.List;

/**
 * Consul's {@code /v1/operator/raft/configuration}.
 *
 * @param index always 0, as Consul's is
 */
public record RaftConfiguration(List<RaftServer> servers, long index) {
    public record RaftServer(
            String id,
            String node,
            String address,
            boolean leader,
            String protocolVersion,
            boolean voter) {}
}
