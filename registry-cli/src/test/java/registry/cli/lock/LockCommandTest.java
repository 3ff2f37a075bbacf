package registry.cli.lock;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import registry.cli.terminal.CommandException;

class LockCommandTest {
    private static final Duration TIMEOUT = Duration.ofMillis(1);

    /** A lock whose acquisition takes the given time, and that may report itself as busy first. */
    private record SlowLock(boolean isBusy, Duration latency) implements ClusterLock {
        @Override
        public void acquire(Runnable onBusy) throws InterruptedException {
            if (isBusy) {
                onBusy.run();
            }
            Thread.sleep(latency);
        }

        @Override
        public void awaitLoss() {}

        @Override
        public boolean release() {
            return true;
        }

        @Override
        public boolean cleanUp() {
            return true;
        }
    }

    @Test
    void acquiresFreeLockWhenServersRespondAfterTimeout() {
        var lock = new SlowLock(false, Duration.ofMillis(1_200));
        assertThatCode(() -> LockCommand.acquire(lock, TIMEOUT)).doesNotThrowAnyException();
    }

    @Test
    void timesOutWhileLockIsBusy() {
        var lock = new SlowLock(true, Duration.ofMinutes(1));
        assertThatThrownBy(() -> LockCommand.acquire(lock, TIMEOUT))
                .isInstanceOf(CommandException.class)
                .hasMessageContaining("timeout during lock acquisition");
    }
}
