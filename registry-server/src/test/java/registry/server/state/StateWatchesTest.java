package registry.server.state;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

class StateWatchesTest {
    private final List<Semaphore> woken = new ArrayList<>();
    private final StateWatches stateWatches = new StateWatches(woken::addAll);
    private final Semaphore one = new Semaphore(0);
    private final Semaphore two = new Semaphore(0);

    @Test
    void wakesWatchersOfPathPrefixes() {
        stateWatches.register(List.of("kv/a"), one);
        stateWatches.register(List.of("kv/abc"), two);
        stateWatches.fire(List.of("kv/b", "kv", "kv/ab"));
        assertThat(woken).containsExactly(one);
        stateWatches.fire(List.of("kv/abcd"));
        assertThat(woken).containsExactly(one, two);
    }

    @Test
    void wakesWaiterOncePerRegistration() {
        stateWatches.register(List.of("a"), one);
        stateWatches.fire(List.of("a", "ab"));
        stateWatches.fire(List.of("a"));
        assertThat(woken).containsExactly(one);
        stateWatches.register(List.of("a"), one);
        stateWatches.fire(List.of("a"));
        assertThat(woken).containsExactly(one, one);
    }

    @Test
    void deregisterRemovesWaiterAndEmptyBuckets() {
        stateWatches.register(List.of("a", "bb"), one);
        stateWatches.register(List.of("a"), two);
        stateWatches.deregister(List.of("a", "bb"), one);
        stateWatches.deregister(List.of("a", "bb"), one);
        assertThat(stateWatches.size()).isEqualTo(1);
        stateWatches.fire(List.of("a", "bb"));
        assertThat(woken).containsExactly(two);
        assertThat(stateWatches.size()).isZero();
    }

    @Test
    void wakeAllWakesEveryWaiter() {
        stateWatches.register(List.of("a", "b"), one);
        stateWatches.register(List.of("c"), two);
        stateWatches.wakeAll();
        assertThat(woken).contains(one, two);
        assertThat(stateWatches.size()).isZero();
    }
}
