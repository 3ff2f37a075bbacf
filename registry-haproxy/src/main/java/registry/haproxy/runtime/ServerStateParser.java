package registry.haproxy.runtime;

import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.LogSanitizer;

/**
 * Parses the output of {@code show servers state}. The parser may process thousands of rows several times a second, so
 * it reads fields in place instead of splitting the rows into strings.
 */
final class ServerStateParser {
    private enum Column {
        BE_ID,
        BE_NAME,
        SRV_ID,
        SRV_NAME,
        SRV_ADDR,
        SRV_PORT,
        SRV_OP_STATE,
        SRV_ADMIN_STATE,
        SRV_UWEIGHT,
        SRV_TIME_SINCE_LAST_CHANGE,
        SRV_CHECK_STATUS,
        SRV_CHECK_STATE,
        SRV_AGENT_STATE
    }

    private final String reply;
    private final Map<String, InetAddress> addresses = new HashMap<>();

    /** The position of each {@link Column} in a row, or -1 if the header lacks it. Empty before the header. */
    private int[] positions = {};

    /**
     * The offset in {@code reply} at which each field of the current row starts. A field ends one character before the
     * next offset. The array has one extra element, so that this also holds for the last field.
     */
    private int[] offsets = {};

    private ServerStateParser(String reply) {
        this.reply = reply;
    }

    static Map<String, List<Slot>> parse(String reply, Predicate<Slot> filter) throws IOException {
        return new ServerStateParser(reply).parse(filter);
    }

    private Map<String, List<Slot>> parse(Predicate<Slot> filter) throws IOException {
        Map<String, List<Slot>> backends = new LinkedHashMap<>();
        for (int start = 0, end; start < reply.length(); start = end + 1) {
            end = reply.indexOf('\n', start);
            end = end < 0 ? reply.length() : end;
            if (reply.startsWith("# ", start)) {
                readHeader(reply.substring(start + 2, end));
            } else if (positions.length > 0 && end > start) {
                try {
                    Slot slot = readRow(start, end);
                    if (filter.test(slot)) {
                        backends.computeIfAbsent(text(Column.BE_NAME), _ -> new ArrayList<>())
                                .add(slot);
                    }
                } catch (IndexOutOfBoundsException | NumberFormatException e) {
                    String row = LogSanitizer.quoted(reply.substring(start, end));
                    throw new IOException("malformed row in \"show servers state\": " + row, e);
                }
            }
        }
        if (positions.length == 0) {
            throw new IOException("unexpected response to \"show servers state\": " + LogSanitizer.quoted(reply));
        }
        return backends;
    }

    private void readHeader(String header) {
        List<String> names = List.of(header.split(" "));
        positions = Arrays.stream(Column.values())
                .mapToInt(column -> names.indexOf(column.name().toLowerCase(Locale.ROOT)))
                .toArray();
        // The fields after the last needed one are not read.
        offsets = new int[Arrays.stream(positions).max().orElseThrow() + 2];
    }

    private Slot readRow(int start, int end) {
        offsets[0] = start;
        int field = 1;
        for (int i = start; i < end && field < offsets.length; i++) {
            if (reply.charAt(i) == ' ') {
                offsets[field++] = i + 1;
            }
        }
        Arrays.fill(offsets, field, offsets.length, end + 1);
        // A server without an address ("-") counts as unused.
        InetAddress address = addresses.computeIfAbsent(
                text(Column.SRV_ADDR), text -> Endpoint.parseAddress(text).orElse(Endpoint.UNUSED.address()));
        return new Slot(
                /* backendId= */ number(Column.BE_ID),
                number(Column.SRV_ID),
                text(Column.SRV_NAME),
                new Endpoint(address, number(Column.SRV_PORT)),
                number(Column.SRV_ADMIN_STATE),
                /* operational= */ number(Column.SRV_OP_STATE),
                number(Column.SRV_UWEIGHT),
                /* sinceChange= */ number(Column.SRV_TIME_SINCE_LAST_CHANGE),
                number(Column.SRV_CHECK_STATUS),
                /* isBeingChecked= */ (number(Column.SRV_CHECK_STATE) & Slot.IN_PROGRESS) != 0,
                number(Column.SRV_AGENT_STATE));
    }

    private String text(Column column) {
        int field = positions[column.ordinal()];
        return reply.substring(offsets[field], offsets[field + 1] - 1);
    }

    private int number(Column column) {
        int field = positions[column.ordinal()];
        // HAProxy prints a negative port offset as an unsigned number.
        return (int) Long.parseLong(reply, offsets[field], offsets[field + 1] - 1, 10);
    }
}
