package registry.haproxy.render;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Keeps stick table entries across a reload. An old worker passes a table to the new worker only if the table belongs
 * to a {@code peers} section. Tables without such a section are therefore assigned to a generated section that contains
 * only the local peer.
 */
final class StickTables {
    static final String PEERS = "registry-local";

    private static final Pattern TABLE_WITHOUT_PEERS =
            Pattern.compile("(?m)^[ \\t]*stick-table(?![^#\\n]*\\speers\\s)[^#\\n]*[^#\\s]");

    private StickTables() {}

    /**
     * Returns the configuration with a generated {@code peers} section that is used by every stick table without a
     * {@code peers} option. Returns the configuration unchanged if there is no such table.
     *
     * @param bind the {@code bind} line of the local peer
     * @param parsesTwice true for HAProxy 3.1 and later, which parse the file twice. {@code HAPROXY_LOCALPEER} is not
     *     set in the first pass, so the variable needs a default value to avoid a warning.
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
