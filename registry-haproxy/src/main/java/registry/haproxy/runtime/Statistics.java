package registry.haproxy.runtime;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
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

    /** The columns that a {@link Row} can return. */
    enum Column {
        PXNAME,
        SVNAME,
        QCUR,
        SCUR,
        SLIM,
        STOT,
        ECON,
        ERESP,
        STATUS,
        HRSP_1XX,
        HRSP_2XX,
        HRSP_3XX,
        HRSP_4XX,
        HRSP_5XX,
        REQ_TOT
    }

    /** A row whose fields are read in place, because there can be thousands of rows with a hundred columns each. */
    static final class Row {
        private final String line;

        /** The position of each {@link Column}, or -1 if the header lacks it. */
        private final int[] positions;

        /** The offset at which each field starts. A field ends one character before the next offset. */
        private final int[] offsets;

        // Splitting at commas is safe, because the free-text columns come after the selected ones.
        private Row(String line, int[] positions, int fields) {
            this.line = line;
            this.positions = positions;
            this.offsets = new int[fields + 1];
            int field = 1;
            for (int i = 0; i < line.length() && field <= fields; i++) {
                if (line.charAt(i) == ',') {
                    offsets[field++] = i + 1;
                }
            }
            Arrays.fill(offsets, field, offsets.length, line.length() + 1);
        }

        boolean has(Column column) {
            int field = positions[column.ordinal()];
            return field >= 0 && offsets[field] < offsets[field + 1] - 1;
        }

        /** Returns a field, or an empty string if it is missing. */
        String text(Column column) {
            int field = positions[column.ordinal()];
            return has(column) ? line.substring(offsets[field], offsets[field + 1] - 1) : "";
        }

        /** Returns a counter, or 0 if it is empty or missing. */
        long count(Column column) {
            int field = positions[column.ordinal()];
            return has(column) ? Long.parseLong(line, offsets[field], offsets[field + 1] - 1, 10) : 0;
        }
    }

    private Statistics() {}

    /**
     * Returns a message for each frontend that is not accepting connections. That is the case if its status is not
     * {@code OPEN} or it has reached {@code maxconn}.
     */
    public static List<String> closedFrontends(Session session) throws IOException {
        List<String> closed = new ArrayList<>();
        for (Row row : rows(session, ALL_IDS, FRONTENDS, "")) {
            String name = row.text(Column.PXNAME);
            String status = row.text(Column.STATUS);
            long limit = row.count(Column.SLIM);
            if (!status.equals("OPEN")) {
                closed.add("frontend %s is not accepting connections: status %s".formatted(name, status));
            } else if (limit > 0 && row.count(Column.SCUR) >= limit) {
                closed.add("all %d connections of frontend %s are in use; increase its maxconn or max_connections"
                        .formatted(limit, name));
            }
        }
        return closed;
    }

    /** Returns the names of a backend's servers that have connections. */
    static Set<String> connected(Session session, int backendId) throws IOException {
        Set<String> servers = new HashSet<>();
        for (Row row : rows(session, backendId, SERVERS, "")) {
            if (row.count(Column.SCUR) > 0) {
                servers.add(row.text(Column.SVNAME));
            }
        }
        return servers;
    }

    /**
     * Returns the rows of {@code show stat}, which are parsed lazily.
     *
     * @param proxyId the ID of a frontend or backend, or {@link #ALL_IDS}
     * @param types a bit mask of {@link #FRONTENDS}, {@link #BACKENDS} and {@link #SERVERS}
     * @param options further arguments, each preceded by a space
     */
    static Iterable<Row> rows(Session session, int proxyId, int types, String options) throws IOException {
        String reply = session.send("show stat " + proxyId + " " + types + " " + ALL_IDS + options);
        List<String> names = List.of(
                reply.lines().findFirst().orElse("").replaceFirst("^# ", "").split(","));
        int[] positions = Arrays.stream(Column.values())
                .mapToInt(column -> names.indexOf(column.name().toLowerCase(Locale.ROOT)))
                .toArray();
        int fields = Arrays.stream(positions).max().orElseThrow() + 1;
        return () -> reply.lines()
                .skip(1)
                .map(line -> new Row(line, positions, fields))
                .iterator();
    }
}
