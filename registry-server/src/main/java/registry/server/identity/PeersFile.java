package registry.server.identity;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.net.IpAddresses;
import registry.common.os.DurableFiles;
import registry.server.config.ServerConfig;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/**
 * Outage recovery for a cluster that has permanently lost its quorum. As in Consul, an operator creates
 * {@code raft/peers.json} in the data directory of a surviving server and starts that server.
 *
 * <p>Unlike in Consul, the file must list only this server. The other servers rejoin without their data, which ensures
 * that all servers start from the same state.
 */
final class PeersFile {
    private static final Logger log = LoggerFactory.getLogger(PeersFile.class);

    private final Path directory;
    private final Path file;
    private boolean isPending;

    /**
     * Checks for the file.
     *
     * @throws IOException if the file is invalid or cannot be removed, or the server has no Raft data
     */
    PeersFile(ServerConfig config, boolean hasHistory) throws IOException {
        directory = config.dataDir().resolve("raft");
        file = directory.resolve("peers.json");
        isPending = Files.exists(file);
        if (!isPending) {
            return;
        }
        String address = IpAddresses.withPort(config.address(), config.rpcPort());
        if (!listsOnly(address, config.nodeId(), read(file))) {
            throw new IOException(("%s must list only this server, as [{\"id\": \"%s\", \"address\": "
                            + "\"%s\"}]. Keep the other servers stopped until this one has "
                            + "recovered. Then move their whole data directories aside, and start them with empty "
                            + "ones. See \"Recover from lost quorum\" in docs/guides/outage-recovery.md")
                    .formatted(file, config.nodeId(), address));
        }
        if (!hasHistory) {
            throw new IOException(
                    "cannot recover with %s because this server has no Raft data; remove the file, and run the recovery on a server that has the cluster's data"
                            .formatted(file));
        }
        if (!Files.isWritable(directory)) {
            throw new IOException(
                    "cannot recover with %s because the agent could not remove it afterward; make %s writable for the agent's user"
                            .formatted(file, directory));
        }
    }

    /** Returns whether the file existed at startup and has been neither deleted nor rejected. */
    boolean isPending() {
        return isPending;
    }

    /** Deletes the file after the recovery. */
    void delete() throws IOException {
        isPending = false;
        Files.deleteIfExists(file);
        DurableFiles.syncDirectory(directory);
    }

    /** Renames the file, so that a later start does not recover unexpectedly. */
    void reject(String reason) throws IOException {
        Path renamed = file.resolveSibling("peers.json.rejected");
        if (Files.exists(file)) {
            Files.move(file, renamed, StandardCopyOption.REPLACE_EXISTING);
            DurableFiles.syncDirectory(directory);
        }
        isPending = false;
        log.error(
                "rejected recovery with peers.json because it could lose writes; to recover anyway, stop the other servers first: reason=\"{}\" renamed_to={}",
                reason,
                renamed);
    }

    private static JsonNode read(Path file) throws IOException {
        try {
            return Json.mapper().readTree(Files.readAllBytes(file));
        } catch (JacksonException e) {
            throw new IOException("failed to parse %s: %s".formatted(file, Json.describe(e)), e);
        }
    }

    /**
     * Returns whether the file lists only this server. Accepts both Consul formats: address strings (Raft protocol 2
     * and earlier) and objects (Raft protocol 3).
     */
    private static boolean listsOnly(String address, String nodeId, JsonNode peers) {
        if (!peers.isArray() || peers.size() != 1) {
            return false;
        }
        JsonNode peer = peers.get(0);
        return peer.isString()
                ? peer.stringValue().equals(address)
                : hasField(peer, "id", nodeId) || hasField(peer, "address", address);
    }

    private static boolean hasField(JsonNode peer, String name, String value) {
        return peer.propertyStream()
                .anyMatch(field -> field.getKey().equalsIgnoreCase(name)
                        && field.getValue().asString("").equalsIgnoreCase(value));
    }
}
