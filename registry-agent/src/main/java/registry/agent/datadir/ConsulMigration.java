package registry.agent.datadir;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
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
import registry.api.json.Json;
import registry.common.net.IpAddresses;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.consul.ConsulAgentStateReader;
import registry.consul.ConsulState;
import registry.consul.SnapshotMeta;
import registry.server.Server;
import registry.server.snapshot.RestoreUploader;

/**
 * Takes over what a Consul has left in the data directory: the node's id, what was registered over
 * the API and, on a single server, the state. Happens at the first start there; a file says that it
 * has begun, and goes when it is complete, so that it is done again after a crash. Consul's own
 * files stay as they are.
 */
public final class ConsulMigration {
    private static final Logger log = LoggerFactory.getLogger(ConsulMigration.class);
    private static final Duration LEADER_PATIENCE = Duration.ofMinutes(1);

    private final Path dataDir;
    private final Path mark;
    private final boolean needed;

    private ConsulMigration(Path dataDir, Path mark, boolean needed) {
        this.dataDir = dataDir;
        this.mark = mark;
        this.needed = needed;
    }

    /** Looks what is there; to be called before this program makes anything in the directory. */
    public static ConsulMigration begin(Path dataDir) throws IOException {
        Path mark = dataDir.resolve("consul-import");
        boolean first = !Files.exists(dataDir.resolve("format"));
        if (first && (ConsulState.isAt(dataDir) || ConsulAgentStateReader.areIn(dataDir))) {
            DurableFiles.replace(mark, new byte[0]);
        }
        return new ConsulMigration(dataDir, mark, Files.exists(mark));
    }

    /** The configured node id, else that of the Consul; empty when there is neither. */
    public String nodeId(String configured) throws IOException {
        String id = needed && configured.isEmpty() ? ConsulAgentStateReader.nodeId(dataDir) : "";
        try {
            return id.isEmpty() ? configured : UUID.fromString(id).toString();
        } catch (IllegalArgumentException e) {
            log.warn("the node id of Consul is not taken over: text={}", id);
            return "";
        }
    }

    /**
     * Takes over the rest, before anybody is answered.
     *
     * @param server null on an agent that is none
     * @throws IOException when the state of a single server can't be read: it does not start with
     *     an empty one in its place
     */
    public void complete(AgentConfig config, LocalStore store, @Nullable Server server)
            throws IOException {
        if (!needed) {
            return;
        }
        log.info("a Consul has used data_dir before: path={}", dataDir);
        Registrations found =
                registrations(
                        ConsulAgentStateReader.read(dataDir, Instant.now()),
                        config.checks().enableScripts());
        store.adopt(found.services(), found.checks());
        log.info(
                "taken over from Consul: services={} checks={}",
                found.services().size(),
                found.checks().size());
        found.refused().forEach(line -> log.warn("not taken over from Consul: {}", line));
        if (ConsulState.isAt(dataDir)) {
            // Its snapshots hold the tokens, and any user can read them.
            PrivateFiles.createDirectory(dataDir.resolve("raft"));
            if (server != null
                    && config.server().bootstrapExpect() == 1
                    && leadsAlone(config, server)) {
                state(config, server);
            } else {
                tellWhatToDo(server != null);
            }
        }
        Files.delete(mark);
    }

    /** What was registered over the API, and why some of it is left out. */
    record Registrations(
            List<ServiceDefinition> services, List<CheckDefinition> checks, List<String> refused) {}

    /**
     * @param scripts whether the API may register checks that run programs
     */
    static Registrations registrations(ConsulAgentStateReader files, boolean scripts) {
        List<String> refused = new ArrayList<>(files.unreadable());
        List<ServiceDefinition> services =
                read(files.services(), ServiceDefinitionParser::service, refused);
        List<CheckDefinition> checks =
                new ArrayList<>(
                        read(files.checks(), in -> in.record(CheckDefinition.class), refused));
        checks.removeIf(check -> {
            boolean isRefused = check.isScript() && !scripts;
            if (isRefused) {
                refused.add("check " + check.id() + ": enable_script_checks is false");
            }
            return isRefused;
        });
        return new Registrations(services, checks, refused);
    }

    private static <T> List<T> read(
            List<ObjectNode> bodies, Function<RequestBodyDecoder, T> reader, List<String> refused) {
        List<T> read = new ArrayList<>();
        for (ObjectNode body : bodies) {
            try {
                read.add(
                        RequestBodyDecoder.read(
                                Json.write(body),
                                in -> {
                                    T definition = reader.apply(in);
                                    // Later versions of Consul may write more.
                                    in.ignoreRest();
                                    return definition;
                                }));
            } catch (ApiException e) {
                refused.add(body.path("ID").asText() + ": " + e.text());
            }
        }
        return read;
    }

    private void state(AgentConfig config, Server server) throws IOException {
        ConsulState.Imported imported;
        Path archive = dataDir.resolve("consul-import.snap");
        try {
            ConsulState state = ConsulState.open(dataDir);
            List<String> servers = state.meta().servers();
            if (servers.size() > 1) {
                log.warn(
                        "this was one of {} servers of Consul: another one may have later writes, see"
                                + " registry snapshot inspect DATA_DIR",
                        servers.size());
            }
            imported = state.convert(config.node().datacenter());
            try (var out = new BufferedOutputStream(PrivateFiles.create(archive))) {
                imported.writeTo(out);
            }
        } catch (IOException e) {
            throw new IOException(
                    "the state of the Consul in \"%s\" can't be taken over: %s; to start without it, move %s away"
                            .formatted(dataDir, DurableFiles.explain(e), dataDir.resolve("raft")),
                    e);
        }
        try (InputStream in = Files.newInputStream(archive)) {
            new RestoreUploader(server.privilegedClient()).run(in);
        } finally {
            Files.deleteIfExists(archive);
        }
        imported.report().text().lines().forEach(log::info);
    }

    /**
     * Waits for a leader; false when this server has joined others, whose state it must not touch.
     */
    private static boolean leadsAlone(AgentConfig config, Server server) throws IOException {
        String own = IpAddresses.withPort(config.addresses().advertise(), config.ports().server());
        long end = System.nanoTime() + LEADER_PATIENCE.toNanos();
        try {
            while (!server.consensus().isReadyLeader()) {
                String leader = server.leader();
                if (System.nanoTime() > end || !(leader.isEmpty() || leader.equals(own))) {
                    return false;
                }
                Thread.sleep(10);
            }
            return server.consensus().peers().size() == 1;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }

    /** Which of several servers had the last word can't be seen here. */
    private void tellWhatToDo(boolean isServer) {
        if (!isServer) {
            log.warn(
                    "the state of a Consul server in {} is not taken over: this agent is no server",
                    dataDir.resolve("raft"));
            return;
        }
        String last;
        try {
            SnapshotMeta meta = ConsulState.open(dataDir).meta();
            last = "term " + meta.term() + ", index " + meta.index();
        } catch (IOException e) {
            last = "unreadable: " + DurableFiles.explain(e);
        }
        log.warn(
                "the state of the Consul server in {} is NOT taken over, since this is one of several servers: {}. On the"
                        + " one with the highest term and index run: registry snapshot restore {}",
                dataDir.resolve("raft"),
                last,
                dataDir);
    }
}
