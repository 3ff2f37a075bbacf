package registry.common.util;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * An LRU cache whose total size is limited in bytes. Use it wherever a client can choose the keys, so that the client
 * cannot exhaust the heap. This class is thread-safe.
 */
public final class BoundedCache<K, V> {
    /** The estimated memory overhead of an entry, excluding its key and value. */
    private static final int ENTRY_OVERHEAD_BYTES = 500;

    private record Entry<V>(V value, long bytes) {}

    private final long maxBytes;

    @GuardedBy("this")
    private final Map<K, Entry<V>> entries = new LinkedHashMap<>(16, 0.75f, true);

    @GuardedBy("this")
    private long bytes;

    public BoundedCache(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    public synchronized @Nullable V get(K key) {
        Entry<V> entry = entries.get(key);
        return entry == null ? null : entry.value();
    }

    /**
     * Adds or replaces an entry. If the new entry is larger than the whole cache, it is not stored, and any existing
     * entry for the key is removed.
     *
     * @param contentBytes the combined memory size of the key and the value, in bytes
     */
    public synchronized void put(K key, V value, long contentBytes) {
        var added = new Entry<>(value, contentBytes + ENTRY_OVERHEAD_BYTES);
        Entry<V> replaced = entries.remove(key);
        bytes -= replaced == null ? 0 : replaced.bytes();
        if (added.bytes() > maxBytes) {
            return;
        }
        entries.put(key, added);
        bytes += added.bytes();
        Iterator<Entry<V>> eldest = entries.values().iterator();
        while (bytes > maxBytes) {
            bytes -= eldest.next().bytes();
            eldest.remove();
        }
    }

    /** Returns a copy of the entries, least recently used first. */
    public synchronized Map<K, V> toMap() {
        var copy = new LinkedHashMap<K, V>();
        entries.forEach((key, entry) -> copy.put(key, entry.value()));
        return copy;
    }

    public synchronized void clear() {
        entries.clear();
        bytes = 0;
    }
}
