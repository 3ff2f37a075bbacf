package registry.testsupport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.Test;

class DefaultWaitListenerTest {
    @Test
    void waitWithoutDeadlineUsesSharedTimeout() {
        assertThat(rejection(await()))
                .isEqualTo(rejection(await().atMost(Waits.WAIT_TIMEOUT)))
                .isNotEqualTo(rejection(await().atMost(Duration.ofSeconds(10))));
    }

    /** Awaitility reveals its timeout only when it rejects a poll delay that is longer. */
    private static String rejection(ConditionFactory wait) {
        return catchThrowable(() -> wait.pollDelay(Duration.ofDays(1)).until(() -> true))
                .getMessage();
    }
}
