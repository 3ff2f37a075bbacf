package registry.haproxy.reconcile;

import java.io.IOException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.haproxy.runtime.RuntimeApi.Session;

/**
 * Keeps stick table entries across a reload. An old worker passes a table to the new worker only if
 * the table belongs to a {@code peers} section. Tables without such a section are therefore
 * assigned to a generated section that contains only the local peer.
 */
final class StickTables {
    static final String PEERS = "registry-local";

    private static final Pattern TABLE_WITHOUT_PEERS =
            Pattern.compile("(?m)^[ \\t]*stick-table(?![^#\\n]*\\speers\\s)[^#\\n]*[^#\\s]");

    private static final Pattern PEERS_FLAGS =
            Pattern.compile("(?m)^0x\\S+ \\[.*] id=\\S+ disabled=0 flags=0x([0-9a-f]+) ");

    /**
     * The flags that are set when a worker has finished synchronizing its stick tables ({@code
     * PEERS_RESYNC_FINISHED} in HAProxy's {@code peers.c}).
     */
    private static final int RESYNC_FINISHED = 0x03;

    /**
     * The longest time that a new worker needs to synchronize its stick tables, including a margin.
     * The worker waits 5 s for an old worker, and then 5 s for remote peers.
     */
    private static final long MAX_RESYNC_SECONDS = 12;

    private StickTables() {}

    /**
     * Returns whether a reload at this moment would lose stick table entries. In HAProxy 2.6, a
     * worker hands over its tables only after it has finished its own synchronization. That takes
     * up to 10 s after the worker starts.
     */
    static boolean wouldLoseEntries(Session worker) throws IOException {
        return PEERS_FLAGS
                        .matcher(worker.send("show peers"))
                        .results()
                        .mapToLong(flags -> Long.parseLong(flags.group(1), 16))
                        .anyMatch(flags -> (flags & RESYNC_FINISHED) != RESYNC_FINISHED)
                && worker.send("show table").matches("(?s).*used:[1-9].*")
                && worker.info("Uptime_sec") < MAX_RESYNC_SECONDS;
    }

    /**
     * Returns the configuration with a generated {@code peers} section that is used by every stick
     * table without a {@code peers} option. Returns the configuration unchanged if there is no such
     * table.
     *
     * @param bind the {@code bind} line of the local peer
     * @param parsesTwice true for HAProxy 3.1 and later, which parse the file twice. {@code
     *     HAPROXY_LOCALPEER} is not set in the first pass, so the variable needs a default value to
     *     avoid a warning.
     */
    static String addLocalPeer(String config, String bind, boolean parsesTwice) {
        Matcher tables = TABLE_WITHOUT_PEERS.matcher(config);
        if (!config.contains("stick-table") || !tables.find()) {
            return config;
        }
        String name = parsesTwice ? "${HAPROXY_LOCALPEER-local}" : "${HAPROXY_LOCALPEER}";
        return tables.replaceAll("$0 peers " + PEERS)
                + "\npeers %s\n    %s\n    server \"%s\"\n".formatted(PEERS, bind, name);
    }
}
