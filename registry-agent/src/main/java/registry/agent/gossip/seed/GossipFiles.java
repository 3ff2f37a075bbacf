package registry.agent.gossip.seed;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.api.json.Json;
import registry.common.os.DurableFiles;

/** The gossip files in a data directory, by their relative paths. */
public final class GossipFiles {
    private static final Logger log = LoggerFactory.getLogger(GossipFiles.class);

    public static final String KEYRING = "serf/local.keyring";
    public static final String MEMBERS = "serf/members.json";

    /**
     * An empty file that exists while {@link #MEMBERS} lists only members on this host. Their addresses do not show
     * that after the host's address has changed.
     */
    private static final String OWN_HOST_MARKER = "serf/own-host-only";

    /** Consul's log of member changes, as {@code serf/snapshot.go} in hashicorp/serf writes it. */
    private static final String CONSUL_MEMBERS = "serf/local.snapshot";

    private GossipFiles() {}

    /**
     * Records whether the starting agent admits only its own host. Call this after {@link IsolationCheck#enforce}, and
     * before gossip starts.
     */
    public static void recordAdmission(Path dataDir, boolean isOwnHostOnly) {
        Path marker = dataDir.resolve(OWN_HOST_MARKER);
        try {
            if (!isOwnHostOnly) {
                Files.deleteIfExists(marker);
            } else if (Files.notExists(marker)) {
                DurableFiles.replace(marker, new byte[0]);
            }
        } catch (IOException e) {
            log.warn("failed to record which hosts are admitted: file={} error=\"{}\"", marker, DurableFiles.reason(e));
        }
    }

    /** Returns whether the last known members were saved by an agent that admitted only its own host. */
    static boolean listsOnlyOwnHost(Path dataDir) {
        return Files.exists(dataDir.resolve(OWN_HOST_MARKER)) && Files.exists(dataDir.resolve(MEMBERS));
    }

    /**
     * Returns the addresses of the last known members. They come from Consul's file if registry has not yet run in the
     * directory.
     */
    static Collection<String> memberAddresses(Path dataDir, AgentConfig config) throws IOException {
        Path own = dataDir.resolve(MEMBERS);
        if (!Files.notExists(own)) {
            try {
                return Json.read(Files.readAllBytes(own), RetryJoin.MemberFile.class)
                        .members()
                        .keySet();
            } catch (UncheckedIOException e) {
                throw new IOException(own + " is not a valid list of members", e);
            }
        }
        Path consul = dataDir.resolve(CONSUL_MEMBERS);
        return Files.notExists(consul) ? List.of() : consulMemberAddresses(consul, config);
    }

    private static Collection<String> consulMemberAddresses(Path file, AgentConfig config) throws IOException {
        String text = new String(Files.readAllBytes(file), UTF_8);
        Map<String, String> addressesByName = new TreeMap<>();
        // A running Consul may not have finished its last line.
        for (String line : text.substring(0, text.lastIndexOf('\n') + 1).lines().toList()) {
            int nameStart = line.indexOf(' ') + 1;
            int nameEnd = line.lastIndexOf(' ');
            if (line.startsWith("alive: ") && nameEnd >= nameStart) {
                addressesByName.put(line.substring(nameStart, nameEnd), line.substring(nameEnd + 1));
            } else if (line.startsWith("not-alive: ")) {
                addressesByName.remove(line.substring(nameStart));
            } else if (line.equals("leave") && !config.gossip().rejoinAfterLeave()) {
                addressesByName.clear();
            }
        }
        addressesByName.remove(config.node().name());
        return addressesByName.values();
    }
}
