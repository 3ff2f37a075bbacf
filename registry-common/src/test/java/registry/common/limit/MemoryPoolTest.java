package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import org.junit.jupiter.api.Test;

class MemoryPoolTest {

    @Test
    void poolsFitInHeapTogether() {
        assertThat(Arrays.stream(MemoryPool.values()).mapToInt(MemoryPool::percent).sum())
                .isLessThanOrEqualTo(MemoryPool.MAX_TOTAL_PERCENT);
    }

    @Test
    void clientAgentGivesOnlyServerPoolsToLocalState() {
        long serverPools =
                Arrays.stream(MemoryPool.values())
                        .filter(pool -> pool.name().matches("RPC_.*|RAFT_.*|RESPONSE_CACHE"))
                        .mapToLong(MemoryPool::size)
                        .sum();
        assertThat(MemoryPool.localStateSize(true)).isEqualTo(MemoryPool.LOCAL_STATE.size());
        assertThat(MemoryPool.localStateSize(false))
                .isEqualTo(MemoryPool.LOCAL_STATE.size() + serverPools);
    }
}
