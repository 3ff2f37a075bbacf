package registry.api;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Set;
import registry.api.json.Json;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.TokenStreamContext;

/**
 * The HAProxy reports in the KV store, up to a limit on their total size. The token of a load balancer can write any
 * number of keys with any content, so each value is measured before it is decoded. The size approximates the memory for
 * a report and for the problems derived from it.
 *
 * @param decoded the reports that fit, in key order
 * @param skippedKeys the keys whose values did not fit
 */
public record HaproxyReports(List<Entry> decoded, List<String> skippedKeys) {
    public record Entry(KvPair pair, HaproxyReport report) {}

    /** The size of any key, which also limits their number. */
    private static final int KEY_BYTES = 32 << 10;

    /** The size of an item directly in a report's list or map, such as a backend. */
    private static final int BACKEND_BYTES = 1 << 10;

    /** The size of an item in a deeper list, such as a server. */
    private static final int ITEM_BYTES = 128;

    /** The fields that a problem may repeat for each item. */
    private static final Set<String> NAMES = Set.of("node", "key", "service", "datacenter");

    /** Running load balancers come first, and a new key cannot displace an older one. */
    private static final Comparator<KvPair> PRIORITY =
            Comparator.comparing((KvPair pair) -> pair.session() == null).thenComparingLong(KvPair::createIndex);

    /**
     * Decodes the reports that fit in {@code maxBytes}. Ignores values that are not reports, and keys that have never
     * been locked. A controller always locks its key, so these are copies, for example from another cluster's KV store.
     */
    public static HaproxyReports of(Collection<KvPair> pairs, long maxBytes) {
        var queue = new PriorityQueue<>(PRIORITY);
        pairs.stream().filter(pair -> pair.lockIndex() > 0).forEach(queue::add);
        List<Entry> decoded = new ArrayList<>();
        List<String> skippedKeys = new ArrayList<>();
        long remainingBytes = maxBytes;
        while (remainingBytes > 0 && !queue.isEmpty()) {
            KvPair pair = queue.remove();
            byte[] value = pair.value() == null ? new byte[0] : pair.value();
            // Measuring takes time too, so the text counts even if the value is skipped.
            remainingBytes -= KEY_BYTES + value.length;
            long itemBytes = itemBytes(value);
            if (itemBytes > remainingBytes) {
                skippedKeys.add(pair.key());
            } else {
                remainingBytes -= itemBytes;
                HaproxyReport.of(pair).ifPresent(report -> decoded.add(new Entry(pair, report)));
            }
        }
        queue.forEach(pair -> skippedKeys.add(pair.key()));
        decoded.sort(Comparator.comparing(entry -> entry.pair().key()));
        return new HaproxyReports(decoded, skippedKeys);
    }

    private static long itemBytes(byte[] json) {
        long bytes = 0;
        long items = 0;
        int maxNameLength = 0;
        try (JsonParser parser = Json.mapper().createParser(json)) {
            for (JsonToken token = parser.nextToken(); token != null; token = parser.nextToken()) {
                if (token == JsonToken.PROPERTY_NAME || token.isStructEnd()) {
                    continue;
                }
                TokenStreamContext context = parser.streamReadContext();
                TokenStreamContext container = token.isStructStart() ? context.getParent() : context;
                boolean isInFieldOfReport = container.getNestingDepth() == 2;
                if (container.inArray() || isInFieldOfReport) {
                    bytes += isInFieldOfReport ? BACKEND_BYTES : ITEM_BYTES;
                    items++;
                } else if (container.inObject() && NAMES.contains(container.currentName())) {
                    maxNameLength = Math.max(maxNameLength, parser.getStringLength());
                }
            }
        } catch (JacksonException notJson) {
            // Decoding stops at the same place, so only the items before it count.
        }
        return bytes + items * maxNameLength;
    }
}
