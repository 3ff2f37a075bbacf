package registry.it.faults;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.it.faults.LockWorkload.Hold;

final class LockWorkloadTest {
    @Test
    void acceptsSequentialHolders() {
        assertThat(LockWorkload.violations(List.of(hold(0, 10, 5, false), hold(11, 20, 6, false))))
                .isEmpty();
        assertThat(LockWorkload.violations(List.of(hold(0, 10, 5, true), hold(1_010, 1_020, 9, false))))
                .isEmpty();
    }

    @Test
    void reportsOverlappingHolders() {
        assertThat(LockWorkload.violations(List.of(hold(0, 10, 5, false), hold(9, 20, 6, false))))
                .singleElement()
                .asString()
                .contains("at the same time");
    }

    @Test
    void reportsFencingTokenThatDoesNotIncrease() {
        assertThat(LockWorkload.violations(List.of(hold(0, 10, 5, false), hold(11, 20, 5, false))))
                .singleElement()
                .asString()
                .contains("did not increase");
    }

    @Test
    void reportsAcquisitionDuringLockDelay() {
        assertThat(LockWorkload.violations(List.of(hold(0, 10, 5, true), hold(900, 910, 6, false))))
                .singleElement()
                .asString()
                .contains("during the lock-delay");
    }

    private static Hold hold(long fromMillis, long untilMillis, long token, boolean destroyed) {
        return new Hold(
                "s" + fromMillis,
                fromMillis * 1_000_000,
                fromMillis * 1_000_000,
                untilMillis * 1_000_000,
                token,
                destroyed);
    }
}
