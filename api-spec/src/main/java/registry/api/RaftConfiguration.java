package registry.api;

import java.util.List;

/**
 * The response of {@code /v1/operator/raft/configuration}.
 *
 * @param index always 0, as in Consul
 */
public record RaftConfiguration(List<RaftServer> servers, long index) {
    public record RaftServer(
            String id, String node, String address, boolean leader, String protocolVersion, boolean voter) {}
}
