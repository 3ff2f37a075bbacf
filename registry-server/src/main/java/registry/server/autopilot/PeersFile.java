package registry.server.autopilot;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.net.IpAddresses;
import registry.server.config.ServerConfig;
import registry.server.raft.RaftStorage;

/**
 * Outage recovery for a cluster that has permanently lost its quorum. As in Consul, an operator
 * creates {@code raft/peers.json} in the data directory of a surviving server and starts that
 * server.
 *
 * <p>Unlike in Consul, the file must list only this server. The other servers rejoin with empty
 * data directories, which ensures that all servers start from the same state.
 */
final class PeersFile {
    private static final Logger log = LoggerFactory.getLogger(PeersFile.class);

    private PeersFile() {}

    /**
     * Makes this server the only voter of a new cluster and deletes {@code peers.json}. The server
     * keeps all of its data. Does nothing if the file does not exist.
     *
     * @throws IOException if the file is invalid or the server has no Raft data, in which case
     *     nothing is changed
     */
    static void apply(RaftStorage storage, ServerConfig config) throws IOException {
        Path file = config.dataDir().resolve("raft").resolve("peers.json");
        if (!Files.exists(file)) {
            return;
        }
        String address = IpAddresses.withPort(config.address(), config.rpcPort());
        if (!listsOnly(address, config.nodeId(), Json.mapper().readTree(file.toFile()))) {
            throw new IOException(
                    ("%s must list only this server, as [{\"id\": \"%s\", \"address\": "
                                    + "\"%s\"}]. After this server has recovered, start the other "
                                    + "servers with empty data directories")
                            .formatted(file, config.nodeId(), address));
        }
        if (!storage.hasHistory()) {
            throw new IOException(
                    ("cannot recover with %s because this server has no Raft data; remove the file, and run the recovery on a server that has the cluster's data")
                            .formatted(file));
        }
        String previousClusterId = storage.clusterId();
        storage.recoverAsSoleVoter(UUID.randomUUID().toString());
        Files.delete(file);
        log.warn(
                "recovered from peers.json as the only voter of a new cluster: file={} "
                        + "cluster_id={} previous_cluster_id={}",
                file,
                storage.clusterId(),
                previousClusterId);
    }

    /**
     * Returns whether the file lists only this server. Accepts both Consul formats: address strings
     * (Raft protocol 2 and earlier) and objects (Raft protocol 3).
     */
    private static boolean listsOnly(String address, String nodeId, JsonNode peers) {
        if (!peers.isArray() || peers.size() != 1) {
            return false;
        }
        JsonNode peer = peers.get(0);
        return peer.isTextual()
                ? peer.textValue().equals(address)
                : peer.path("id").asText().equals(nodeId)
                        || peer.path("address").asText().equals(address);
    }
}
