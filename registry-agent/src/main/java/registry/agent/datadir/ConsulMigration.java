package registry.agent.datadir;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.check.CheckDefinition;
import registry.agent.config.AgentConfig;
import registry.agent.config.ServiceDefinition;
import registry.agent.config.ServiceDefinitionParser;
import registry.agent.local.LocalStore;
import registry.api.ApiException;
import registry.api.compat.RequestBodyDecoder;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.net.IpAddresses;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.common.os.ShellWords;
import registry.consul.ConsulAgentStateReader;
import registry.consul.ConsulState;
import registry.consul.SnapshotMeta;
import registry.rpc.Credential;
import registry.server.Server;
import registry.server.config.AclConfig;
import registry.server.members.SerfHealthReconciler;
import registry.server.snapshot.RestoreUploader;
import tools.jackson.databind.node.ObjectNode;

/**
 * The one-time import of a Consul data directory: the node ID, the services and checks registered through the API and,
 * on a single server, the cluster state.
 *
 * <p>The import runs on the first start in the directory, and does not modify the contents of Consul's files. A marker
 * file records its progress:
 *
 * <ol>
 *   <li>The file is empty while the import runs, so that it is repeated after a crash.
 *   <li>If a server has imported everything but the cluster state, the file contains {@link #AWAITING_RESTORE}, and the
 *       server calls {@link Server#awaitRestore} at every start.
 *   <li>The file is deleted when the cluster holds data, or when the operator has removed Consul's state.
 * </ol>
 */
public final class ConsulMigration {
    private static final Logger log = LoggerFactory.getLogger(ConsulMigration.class);
    private static final String MARKER_FILE = "consul-import";
    private static final String AWAITING_RESTORE = "awaiting restore\n";
    private static final Duration LEADER_WAIT_TIMEOUT = Duration.ofMinutes(1);

    private final Path dataDir;
    private final Path markerFile;
    private volatile boolean isPending;
    private BiConsumer<String, String> metadata = (_, _) -> {};

    private ConsulMigration(Path dataDir, Path markerFile, boolean isPending) {
        this.dataDir = dataDir;
        this.markerFile = markerFile;
        this.isPending = isPending;
    }

    /**
     * Creates the marker file {@code consul-import} if this is the agent's first start in a directory that contains
     * Consul data. The returned migration imports data only if the marker file exists. Call this method before the
     * database is created in the directory.
     */
    public static ConsulMigration begin(Path dataDir) throws IOException {
        Path markerFile = dataDir.resolve(MARKER_FILE);
        if (!hasOwnData(dataDir) && hasConsulData(dataDir)) {
            DurableFiles.replace(markerFile, new byte[0]);
        }
        return new ConsulMigration(dataDir, markerFile, Files.exists(markerFile));
    }

    /** Sets the function that gossips a key and its value, or removes the key if the value is empty. */
    public void announceWith(BiConsumer<String, String> publisher) {
        metadata = publisher;
    }

    /**
     * Returns a warning if an agent would ignore Consul's data in the directory. Changes nothing.
     *
     * <p>The files do not show whether Consul or registry has the current data, because Consul may have been started by
     * accident. The warning therefore leaves that decision to the operator.
     */
    public static Optional<String> importWarning(Path dataDir) throws IOException {
        if (!keepsOwnData(dataDir) || !hasConsulData(dataDir)) {
            return Optional.empty();
        }
        return Optional.of(("Consul's data in %s will not be imported, because registry already has its own "
                        + "data there. If this node has been migrated, that is correct: "
                        + "change nothing, because Consul's data is outdated. Only if you "
                        + "have returned to Consul since, complete the last step "
                        + "of docs/guides/roll-back-to-consul.md before you migrate again")
                .formatted(dataDir));
    }

    /** Returns whether the next start would try to import Consul's cluster state. */
    public static boolean wouldImportState(AgentConfig config, Path dataDir) throws IOException {
        return config.server().bootstrapExpect() == 1 && !keepsOwnData(dataDir) && ConsulState.isAt(dataDir);
    }

    /**
     * Returns an error if a missing {@code acl.enabled} would fail the import or restore of Consul's cluster state.
     *
     * @throws IOException if the setting is missing and the state is unreadable
     */
    public static Optional<String> aclError(AgentConfig config, Path dataDir) throws IOException {
        return config.acl().server().omitted() && ConsulState.open(dataDir).usesAcls()
                ? Optional.of(AclConfig.omissionError("Consul's data is from a cluster with ACLs"))
                : Optional.empty();
    }

    /** Returns whether the directory has registry's data, and no interrupted import that would replace it. */
    static boolean keepsOwnData(Path dataDir) throws IOException {
        boolean isInterrupted = Files.exists(dataDir.resolve(MARKER_FILE)) && !isAwaitingRestore(dataDir);
        return hasOwnData(dataDir) && !isInterrupted;
    }

    /** Returns whether a server has started in the directory, and has not seen a restore yet. */
    public static boolean isAwaitingRestore(Path dataDir) throws IOException {
        Path markerFile = dataDir.resolve(MARKER_FILE);
        return Files.exists(markerFile) && Files.size(markerFile) > 0;
    }

    private static boolean hasOwnData(Path dataDir) {
        return Files.exists(dataDir.resolve("format")) || Files.exists(dataDir.resolve("db"));
    }

    private static boolean hasConsulData(Path dataDir) throws IOException {
        return ConsulState.isAt(dataDir) || ConsulAgentStateReader.existsIn(dataDir);
    }

    /**
     * Returns the configured node ID if there is one. If there is none and Consul's data is being imported, returns the
     * ID from Consul's data directory. Returns empty if no valid ID is found.
     */
    public Optional<String> nodeId(String configured) throws IOException {
        if (!configured.isEmpty()) {
            return Optional.of(configured);
        }
        Optional<String> id = isPending ? ConsulAgentStateReader.nodeId(dataDir) : Optional.empty();
        try {
            return id.map(UUID::fromString).map(UUID::toString);
        } catch (IllegalArgumentException e) {
            log.warn("ignored invalid node ID in Consul data directory: node_id={}", id.get());
            return Optional.empty();
        }
    }

    /**
     * Imports the registrations and the cluster state, if an import is pending. Must be called before the agent serves
     * API requests. On a single server, blocks for up to a minute until the server becomes the leader.
     *
     * @param server the local server, or null on a client agent
     * @throws IOException if a file cannot be written, or if no leader is elected in time. The agent must then fail
     *     instead of starting with empty state.
     */
    public void complete(AgentConfig config, LocalStore store, @Nullable Server server) throws IOException {
        if (!isPending) {
            return;
        }
        boolean isStateImported = false;
        if (!isAwaitingRestore(dataDir)) {
            log.info("found Consul data in data_dir, starting import: path={}", dataDir);
            if (ConsulState.isAt(dataDir)) {
                // Restrict access to the directory, because Consul's snapshots contain ACL tokens and are
                // world-readable.
                PrivateFiles.createDirectory(dataDir.resolve("raft"));
                isStateImported = server != null
                        && config.server().bootstrapExpect() == 1
                        && awaitSoleLeadership(config, server)
                        && importState(config, server);
            }
            // Store the registrations last. After a failed import, Consul may run again and remove some.
            importRegistrations(store);
        }
        if (isStateImported || !ConsulState.isAt(dataDir)) {
            deleteMarker();
        } else if (server == null) {
            log.warn(
                    "Consul server state was not imported because this agent is not a server: path={}",
                    dataDir.resolve("raft"));
            deleteMarker();
        } else {
            awaitRestore(server);
        }
        isPending = false;
    }

    private void importRegistrations(LocalStore store) throws IOException {
        Registrations found = registrations(ConsulAgentStateReader.read(dataDir, Instant.now()));
        store.importDefinitions(found.services(), found.checks());
        log.info(
                "imported registrations from Consul: services={} checks={}",
                found.services().size(),
                found.checks().size());
        found.skipped().forEach(line -> log.warn("skipped Consul registration during import: reason=\"{}\"", line));
    }

    private void deleteMarker() throws IOException {
        Files.deleteIfExists(markerFile);
        // If the marker survived a power failure, the next start would overwrite newer writes.
        DurableFiles.syncDirectory(dataDir);
    }

    private void awaitRestore(Server server) throws IOException {
        DurableFiles.replace(markerFile, AWAITING_RESTORE.getBytes(StandardCharsets.US_ASCII));
        logManualImportSteps();
        metadata.accept(SerfHealthReconciler.AWAITS_RESTORE, "true");
        server.awaitRestore(() -> {
            try {
                deleteMarker();
            } catch (IOException e) {
                log.warn("failed to delete import marker: path={} error=\"{}\"", markerFile, DurableFiles.explain(e));
            }
            metadata.accept(SerfHealthReconciler.AWAITS_RESTORE, "");
            log.info("cluster holds data, no restore is needed");
        });
    }

    /** Returns whether the marker file exists and {@link #complete} has not succeeded yet. */
    public boolean isPending() {
        return isPending;
    }

    /**
     * The services and checks that were registered through Consul's API.
     *
     * @param skipped the reason for each registration that was skipped
     */
    record Registrations(List<ServiceDefinition> services, List<CheckDefinition> checks, List<String> skipped) {}

    /** Parses the registrations in Consul's files. Registrations that cannot be parsed are skipped. */
    static Registrations registrations(ConsulAgentStateReader files) {
        List<String> skipped = new ArrayList<>(files.unreadable());
        List<ServiceDefinition> services = read(files.services(), ServiceDefinitionParser::service, skipped);
        List<CheckDefinition> checks = read(files.checks(), in -> in.record(CheckDefinition.class), skipped);
        return new Registrations(services, checks, skipped);
    }

    private static <T> List<T> read(
            List<ObjectNode> bodies, Function<RequestBodyDecoder, T> reader, List<String> skipped) {
        List<T> read = new ArrayList<>();
        for (ObjectNode body : bodies) {
            try {
                read.add(RequestBodyDecoder.read(Json.write(body), in -> {
                    T definition = reader.apply(in);
                    // Later versions of Consul may write additional fields.
                    in.ignoreRest();
                    return definition;
                }));
            } catch (ApiException e) {
                skipped.add(body.path("ID").asString("") + ": " + e.text());
            }
        }
        return read;
    }

    /**
     * Returns false if Consul's state cannot be opened, which {@code validate -from-consul} predicts. Any other failure
     * is thrown, so that the next start repeats the import.
     */
    private boolean importState(AgentConfig config, Server server) throws IOException {
        ConsulState state;
        try {
            state = ConsulState.open(dataDir);
        } catch (AccessDeniedException e) {
            throw importFailed(e);
        } catch (IOException e) {
            log.error("failed to import Consul state: path={} error=\"{}\"", dataDir, DurableFiles.explain(e));
            return false;
        }
        ConsulState.Imported imported;
        try {
            List<String> servers = state.meta().servers();
            if (servers.size() > 1) {
                log.warn(
                        "importing state from one of several Consul servers; another server may "
                                + "have newer writes. To compare the servers, run "
                                + "\"registry snapshot inspect DATA_DIR\" on each server: server_count={}",
                        servers.size());
            }
            imported = state.convert(config.node().datacenter());
        } catch (IOException e) {
            throw importFailed(e);
        }
        Path archive = dataDir.resolve("consul-import.snap");
        try (var out = new BufferedOutputStream(PrivateFiles.create(archive))) {
            imported.writeTo(out);
        }
        try (InputStream in = Files.newInputStream(archive)) {
            new RestoreUploader(server, Credential.ServerAuthority.INSTANCE).run(in);
        } finally {
            Files.deleteIfExists(archive);
        }
        imported.report().summary().lines().forEach(log::info);
        imported.report().warnings().forEach(log::warn);
        return true;
    }

    private IOException importFailed(IOException cause) {
        return new IOException(
                ("failed to import Consul state from \"%s\": %s; to start without that state, "
                                + "move %s out of the data directory")
                        .formatted(dataDir, DurableFiles.explain(cause), dataDir.resolve("raft")),
                cause);
    }

    /**
     * Waits for a leader and returns whether this server is the leader and the only Raft peer. Returns false if the
     * server has joined an existing cluster, because the import must not overwrite that cluster's state.
     */
    private boolean awaitSoleLeadership(AgentConfig config, Server server) throws IOException {
        String localAddress = IpAddresses.withPort(
                config.addresses().advertise(), config.ports().server());
        awaitLeader(
                () -> server.consensus().isReadyLeader()
                        || !server.leaderAddress().orElse(localAddress).equals(localAddress),
                LEADER_WAIT_TIMEOUT);
        return server.consensus().isReadyLeader() && server.consensus().peers().size() == 1;
    }

    /**
     * Blocks until {@code hasLeader} is true.
     *
     * @throws IOException on timeout. The marker file remains, so the next start repeats the import.
     */
    void awaitLeader(BooleanSupplier hasLeader, Duration timeout) throws IOException {
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        try {
            while (!hasLeader.getAsBoolean()) {
                if (System.nanoTime() > deadlineNanos) {
                    throw new IOException(
                            ("failed to import Consul state from \"%s\": no leader was elected within %s; "
                                            + "restart the agent to try again, or move %s out of the data directory to start without Consul's cluster state")
                                    .formatted(dataDir, GoDuration.format(timeout), dataDir.resolve("raft")));
                }
                Thread.sleep(10);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }

    /** Logs how to restore the cluster state. Without a snapshot, the operator has to find the latest state. */
    void logManualImportSteps() {
        String lastEntry;
        try {
            SnapshotMeta meta = ConsulState.open(dataDir).meta();
            lastEntry = "term " + meta.term() + ", index " + meta.index();
        } catch (IOException e) {
            lastEntry = "unreadable: " + DurableFiles.explain(e);
        }
        log.warn(
                "Consul server state was NOT imported, so this server serves no data until the cluster has some: "
                        + "path={} last_entry=\"{}\". If \"registry status\" asks for a restore, restore a snapshot "
                        + "of Consul. Without one, compare last_entry on all servers. On the server "
                        + "with the highest term and index, run: registry snapshot restore {}",
                dataDir.resolve("raft"),
                lastEntry,
                ShellWords.argument(dataDir.toString()));
    }
}
