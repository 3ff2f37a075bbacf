package registry.server.faults;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import registry.api.KvWrite;
import registry.api.json.Json;

/**
 * A record of the KV writes that any server has applied, with their index, result and time. Deletions are not recorded.
 * Tests use the record to learn the outcome of a write whose response was lost. This class also verifies that all
 * servers apply the same writes.
 */
final class AppliedWrites {
    /**
     * An applied write. {@code written} is the result that the state machine returned for it.
     *
     * @param nanos the {@link System#nanoTime} at which the first server applied it
     */
    record Applied(long index, boolean written, long nanos) {}

    private static final int HEADER_BYTES = 18;

    private final Map<String, Applied> byValue = new ConcurrentHashMap<>();
    private final Map<Long, String> byIndex = new ConcurrentHashMap<>();
    private final Map<String, NavigableSet<Long>> changes = new ConcurrentHashMap<>();
    private final List<String> violations = new CopyOnWriteArrayList<>();

    private record Wrapped(@Nullable KvWrite write) {}

    void applied(long index, byte[] command, Object result, long now) {
        if (!(result instanceof Boolean written)) {
            return;
        }
        KvWrite write = Json.read(Arrays.copyOfRange(command, HEADER_BYTES, command.length), Wrapped.class)
                .write();
        byte[] value = write == null ? null : write.value();
        if (value == null) {
            return;
        }
        if (written) {
            changes.computeIfAbsent(write.key(), first -> new ConcurrentSkipListSet<>())
                    .add(index);
        }
        var applied = new Applied(index, written, now);
        Applied first = byValue.putIfAbsent(text(value), applied);
        String existing = byIndex.putIfAbsent(index, text(value));
        if (existing != null && !existing.equals(text(value))) {
            violations.add("index %d: one server applied write %s, but another applied %s"
                    .formatted(index, existing, text(value)));
        }
        if (first != null && (first.index != index || first.written != written)) {
            violations.add(
                    "write %s: one server applied it as %s, but another as %s".formatted(text(value), first, applied));
        }
    }

    private static String text(byte[] value) {
        return new String(value, 0, Math.min(value.length, 40), StandardCharsets.UTF_8).strip();
    }

    /** Returns the index of the last change to a key before {@code index}, or 0 if there is none. */
    long lastChange(String key, long index) {
        NavigableSet<Long> indexes = changes.get(key);
        Long last = indexes == null ? null : indexes.lower(index);
        return last == null ? 0 : last;
    }

    /**
     * Returns the applied write that carried the given value, or null if no server has applied it. Each write in a test
     * uses a unique value.
     */
    @Nullable
    Applied of(String value) {
        return byValue.get(value);
    }

    List<String> violations() {
        return List.copyOf(violations);
    }
}
