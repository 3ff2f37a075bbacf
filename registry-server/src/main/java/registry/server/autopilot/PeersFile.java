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
 * Recovery of a cluster that has lost most of its servers for good. As for Consul, an operator
 * writes {@code raft/peers.json} into the data directory of a server that is left, and starts it.
 * The file must name this server alone: the others join it with empty data directories, so that no
 * two servers can begin with different states.
 */
final class PeersFile {
    private static final Logger log = LoggerFactory.getLogger(PeersFile.class);

    private PeersFile() {}

    /**
     * Makes this server the only voter of a new cluster with all that it has, if the file is there,
     * and deletes the file.
     *
     * @throws IOException when the file is not usable; nothing has been changed
     */
    static void apply(RaftStorage disk, ServerConfig config) throws IOException {
        Path file = config.dataDir().resolve("raft").resolve("peers.json");
        if (!Files.exists(file)) {
            return;
        }
        String address = IpAddresses.withPort(config.address(), config.rpcPort());
        if (!namesOnly(address, config.nodeId(), Json.mapper().readTree(file.toFile()))) {
            throw new IOException(
                    "%s must name this server alone, as [{\"id\": \"%s\", \"address\": \"%s\"}]; start the others with empty data directories"
                            .formatted(file, config.nodeId(), address));
        }
        if (!disk.hasHistory()) {
            throw new IOException(
                    "%s is for a server that has data of its cluster, and this one has none"
                            .formatted(file));
        }
        String before = disk.clusterId();
        disk.recoverAsSoleVoter(UUID.randomUUID().toString());
        Files.delete(file);
        log.warn(
                "this server goes on alone, as {} asked: cluster_id={} before={}",
                file,
                disk.clusterId(),
                before);
    }

    /** Consul took plain addresses until its Raft protocol 3, and takes objects since. */
    private static boolean namesOnly(String address, String nodeId, JsonNode peers) {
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
