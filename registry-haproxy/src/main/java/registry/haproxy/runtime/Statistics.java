package registry.haproxy.runtime;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import registry.haproxy.runtime.RuntimeApi.Session;

/**
 * Reads frontend, backend and server statistics with {@code show stat}. See section 9.1 of the HAProxy 2.6 management
 * guide.
 */
public final class Statistics {
    static final int ALL_IDS = -1;

    private static final int FRONTENDS = 1;
    static final int BACKENDS = 2;
    static final int SERVERS = 4;
    private static final Set<String> COLUMNS = Set.of(
            "pxname svname qcur status scur slim stot req_tot econ eresp hrsp_1xx hrsp_2xx hrsp_3xx hrsp_4xx hrsp_5xx"
                    .split(" "));

    private Statistics() {}

    /**
     * Returns a message for each frontend that is not accepting connections. That is the case if its status is not
     * {@code OPEN} or it has reached {@code maxconn}.
     */
    public static List<String> closedFrontends(Session session) throws IOException {
        List<String> closed = new ArrayList<>();
        for (Map<String, String> row : rows(session, ALL_IDS, FRONTENDS, "")) {
            String name = row.getOrDefault("pxname", "");
            String status = row.getOrDefault("status", "");
            long limit = count(row, "slim");
            if (!status.equals("OPEN")) {
                closed.add("frontend %s is not accepting connections: status %s".formatted(name, status));
            } else if (limit > 0 && count(row, "scur") >= limit) {
                closed.add("all %d connections of frontend %s are in use; increase its maxconn or max_connections"
                        .formatted(limit, name));
            }
        }
        return closed;
    }

    /** Returns the names of a backend's servers that have connections. */
    static Set<String> connected(Session session, int backendId) throws IOException {
        Set<String> servers = new HashSet<>();
        for (Map<String, String> row : rows(session, backendId, SERVERS, "")) {
            if (count(row, "scur") > 0) {
                servers.add(row.getOrDefault("svname", ""));
            }
        }
        return servers;
    }

    /**
     * Returns the rows of {@code show stat} as maps from column name to value. There can be thousands of rows with
     * about a hundred columns each, so rows are parsed lazily and contain only {@link #COLUMNS}.
     *
     * @param proxyId the ID of a frontend or backend, or {@link #ALL_IDS}
     * @param types a bit mask of {@link #FRONTENDS}, {@link #BACKENDS} and {@link #SERVERS}
     * @param options further arguments, each preceded by a space
     */
    static Iterable<Map<String, String>> rows(Session session, int proxyId, int types, String options)
            throws IOException {
        String reply = session.send("show stat " + proxyId + " " + types + " " + ALL_IDS + options);
        String[] columns =
                reply.lines().findFirst().orElse("").replaceFirst("^# ", "").split(",");
        int[] selected = IntStream.range(0, columns.length)
                .filter(i -> COLUMNS.contains(columns[i]))
                .toArray();
        return () ->
                reply.lines().skip(1).map(line -> row(columns, selected, line)).iterator();
    }

    /** Parses one row. Splitting at commas is safe, because the free-text columns come after the selected ones. */
    private static Map<String, String> row(String[] columns, int[] selected, String line) {
        Map<String, String> row = new HashMap<>();
        int column = 0;
        int start = 0;
        for (int i = 0; i <= line.length() && row.size() < selected.length; i++) {
            if (i == line.length() || line.charAt(i) == ',') {
                if (column == selected[row.size()]) {
                    row.put(columns[column], line.substring(start, i));
                }
                column++;
                start = i + 1;
            }
        }
        return row;
    }

    static long errors(Map<String, String> row) {
        return count(row, "econ") + count(row, "eresp") + count(row, "hrsp_5xx");
    }

    static long count(Map<String, String> row, String column) {
        String text = row.getOrDefault(column, "");
        return text.isEmpty() ? 0 : Long.parseLong(text);
    }
}
