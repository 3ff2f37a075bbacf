package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import registry.api.ApiException;
import registry.common.task.Clock;

@Timeout(60)
class WriteTimeoutTest {
    private final WriteTimeout longTimeout = new WriteTimeout(Duration.ofHours(1), Clock.SYSTEM);

    @Test
    void returnsResultOrFailureOfProposal() throws Exception {
        var proposal = new CompletableFuture<String>();
        var write = new FutureTask<>(() -> longTimeout.await(proposal));
        Thread.startVirtualThread(write);
        proposal.complete("applied");
        assertThat(write.get()).isEqualTo("applied");

        ApiException noLeader = ApiException.noLeader();
        assertThatThrownBy(() -> longTimeout.await(CompletableFuture.failedFuture(noLeader)))
                .cause()
                .isSameAs(noLeader);
    }

    /**
     * The deadline checks stop when no write is pending. A write that starts during the last check must still time out.
     */
    @Test
    void timesOutEveryStalledWriteWithUnknownOutcome() {
        Duration duration = Duration.ofMillis(2);
        var timeout = new WriteTimeout(duration, Clock.SYSTEM);
        for (int i = 0; i < 100; i++) {
            var stalled = new CompletableFuture<String>();
            long start = System.nanoTime();
            assertThatThrownBy(() -> timeout.await(stalled))
                    .isInstanceOfSatisfying(
                            ExecutionException.class,
                            e -> assertThat(ApiException.of(e).kind()).isEqualTo(ApiException.Kind.UNKNOWN));
            assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThanOrEqualTo(duration);
            assertThat(stalled).as("the proposal still occupies the Raft queue").isNotDone();
        }
    }
}
