package registry.common.util;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class BoundedCacheTest {
    private final BoundedCache<String, Integer> cache = new BoundedCache<>(25_000);

    @Test
    void evictsLeastRecentlyUsedEntry() {
        cache.put("a", 1, 10_000);
        cache.put("b", 2, 10_000);
        cache.put("b", 3, 10_000);
        assertThat(cache.get("a")).isEqualTo(1);
        cache.put("c", 4, 10_000);
        assertThat(cache.toMap()).containsOnlyKeys("a", "c");
    }

    @Test
    void oversizedEntryRemovesOnlyItsOwnPreviousValue() {
        cache.put("a", 1, 10);
        cache.put("b", 2, 10);
        cache.put("b", 3, 30_000);
        assertThat(cache.toMap()).containsOnlyKeys("a");
    }

    @Test
    void boundsEmptyEntries() {
        for (int i = 0; i < 1000; i++) {
            cache.put("k" + i, i, 0);
        }
        assertThat(cache.toMap()).hasSize(50);
    }
}
