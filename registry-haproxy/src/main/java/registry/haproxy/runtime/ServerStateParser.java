package registry.haproxy.runtime;

import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.LogSanitizer;

/**
 * Parses the output of {@code show servers state}. The parser may process thousands of rows several times a second, so
 * it reads fields in place instead of splitting the rows into strings.
 */
final class ServerStateParser {
    private final String reply;
    private final Map<String, Integer> columns = new HashMap<>();
    private final Map<String, InetAddress> addresses = new HashMap<>();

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
            } else if (!columns.isEmpty() && end > start) {
                try {
                    Slot slot = readRow(start, end);
                    if (filter.test(slot)) {
                        backends.computeIfAbsent(text("be_name"), _ -> new ArrayList<>())
                                .add(slot);
                    }
                } catch (IndexOutOfBoundsException | NumberFormatException e) {
                    String row = LogSanitizer.quoted(reply.substring(start, end));
                    throw new IOException("malformed row in \"show servers state\": " + row, e);
                }
            }
        }
        if (columns.isEmpty()) {
            throw new IOException("unexpected response to \"show servers state\": " + LogSanitizer.quoted(reply));
        }
        return backends;
    }

    private void readHeader(String header) {
        List<String> names = List.of(header.split(" "));
        names.forEach(name -> columns.put(name, names.indexOf(name)));
        offsets = new int[names.size() + 1];
    }

    private Slot readRow(int start, int end) {
        offsets[0] = start;
        for (int field = 1; field < offsets.length; field++) {
            int space = reply.indexOf(' ', Math.min(offsets[field - 1], end), end);
            offsets[field] = (space < 0 ? end : space) + 1;
        }
        // A server without an address ("-") counts as unused.
        InetAddress address = addresses.computeIfAbsent(
                text("srv_addr"), text -> Endpoint.parseAddress(text).orElse(Endpoint.UNUSED.address()));
        return new Slot(
                /* backendId= */ number("be_id"),
                number("srv_id"),
                text("srv_name"),
                new Endpoint(address, number("srv_port")),
                number("srv_admin_state"),
                /* operational= */ number("srv_op_state"),
                number("srv_uweight"),
                /* sinceChange= */ number("srv_time_since_last_change"),
                number("srv_check_status"),
                /* isBeingChecked= */ (number("srv_check_state") & Slot.IN_PROGRESS) != 0,
                number("srv_agent_state"));
    }

    private String text(String column) {
        int field = columns.getOrDefault(column, -1);
        return reply.substring(offsets[field], offsets[field + 1] - 1);
    }

    private int number(String column) {
        int field = columns.getOrDefault(column, -1);
        // HAProxy prints a negative port offset as an unsigned number.
        return (int) Long.parseLong(reply, offsets[field], offsets[field + 1] - 1, 10);
    }
}
