package registry.it.faults;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;
import registry.it.faults.Operation.Action.Read;
import registry.it.faults.Operation.Action.Swap;
import registry.it.faults.Operation.Action.Write;
import registry.it.faults.Operation.Outcome;

final class LinearizabilityCheckerTest {
    private static final long NEVER = Long.MAX_VALUE;

    @Test
    void acceptsSequentialHistory() {
        assertThat(isLinearizable(operation(1, 2, read("")), operation(3, 4, write("a")), operation(5, 6, read("a"))))
                .isTrue();
    }

    @Test
    void rejectsStaleReadAfterCompletedWrite() {
        assertThat(isLinearizable(operation(1, 2, write("a")), operation(3, 4, write("b")), operation(5, 6, read("a"))))
                .isFalse();
    }

    @Test
    void acceptsOldOrNewValueDuringWrite() {
        assertThat(isLinearizable(operation(1, 2, write("a")), operation(3, 9, write("b")), operation(4, 5, read("a"))))
                .isTrue();
        assertThat(isLinearizable(operation(1, 2, write("a")), operation(3, 9, write("b")), operation(4, 5, read("b"))))
                .isTrue();
    }

    @Test
    void rejectsOldValueAfterNewValueWasRead() {
        assertThat(isLinearizable(
                        operation(1, 2, write("a")),
                        operation(3, 9, write("b")),
                        operation(4, 5, read("b")),
                        operation(6, 7, read("a"))))
                .isFalse();
    }

    @Test
    void acceptsIndeterminateWriteThatAppliesLateOrNever() {
        assertThat(isLinearizable(
                        operation(1, NEVER, write("a")),
                        operation(2, 3, write("b")),
                        operation(4, 5, read("b")),
                        operation(6, 7, read("a"))))
                .isTrue();
        assertThat(isLinearizable(
                        operation(1, NEVER, write("a")), operation(2, 3, write("b")), operation(4, 5, read("b"))))
                .isTrue();
    }

    @Test
    void rejectsLostAcknowledgedWrite() {
        assertThat(isLinearizable(operation(1, 2, write("a")), operation(3, 4, read(""))))
                .isFalse();
    }

    @Test
    void allowsOnlyOneSuccessfulSwapPerExpectedValue() {
        assertThat(isLinearizable(
                        operation(1, 2, write("a")),
                        operation(3, 6, swap("a", "b", Outcome.APPLIED)),
                        operation(4, 7, swap("a", "c", Outcome.REJECTED)),
                        operation(8, 9, read("b"))))
                .isTrue();
        assertThat(isLinearizable(
                        operation(1, 2, write("a")),
                        operation(3, 6, swap("a", "b", Outcome.APPLIED)),
                        operation(4, 7, swap("a", "c", Outcome.APPLIED))))
                .isFalse();
    }

    @Test
    void rejectsHistoryWithUnexplainedSwapFailure() {
        assertThat(isLinearizable(operation(1, 2, write("a")), operation(3, 4, swap("a", "b", Outcome.REJECTED))))
                .isFalse();
        assertThat(isLinearizable(
                        operation(1, 2, write("a")),
                        operation(3, NEVER, swap("a", "b", Outcome.UNKNOWN)),
                        operation(4, 5, swap("a", "c", Outcome.REJECTED)),
                        operation(6, 7, read("b"))))
                .isTrue();
    }

    /**
     * Verifies that the checker handles a long history of concurrent operations within its step limit. The checker must
     * accept the linearizable history, and must reject it once a stale read is appended.
     */
    @Test
    void decidesLongHistoriesWithinStepLimit() {
        long seed = Long.getLong("registry.seed", 1);
        List<Operation> history = randomHistory(new Random(seed), 300);
        assertThat(LinearizabilityChecker.isLinearizable(history))
                .as("seed %d", seed)
                .isTrue();
        history.add(operation(1_000_000, 1_000_001, read("")));
        assertThat(LinearizabilityChecker.isLinearizable(history))
                .as("seed %d", seed)
                .isFalse();
    }

    /** Verifies that pruning does not change the result of the search. */
    @Test
    void agreesWithBruteForceSearch() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        int linearizableCount = 0;
        for (int round = 0; round < 20_000; round++) {
            List<Operation> history = shortHistory(random);
            boolean expected = bruteForce(history, "");
            linearizableCount += expected ? 1 : 0;
            assertThat(LinearizabilityChecker.isLinearizable(history))
                    .as("seed %d: %s", seed, history)
                    .isEqualTo(expected);
        }
        assertThat(linearizableCount).isBetween(2_000, 18_000);
    }

    /**
     * Returns a short history with few values and random results, so that both linearizable and non-linearizable
     * histories occur.
     */
    private static List<Operation> shortHistory(Random random) {
        var history = new ArrayList<Operation>();
        int count = 2 + random.nextInt(5);
        for (int i = 0; i < count; i++) {
            long called = random.nextInt(20);
            long returned = called + 1 + random.nextInt(12);
            String someValue = random.nextInt(3) == 0 ? "" : "v" + random.nextInt(count);
            switch (random.nextInt(4)) {
                case 0 -> history.add(operation(called, random.nextBoolean() ? returned : NEVER, write("v" + i)));
                case 1 -> {
                    Outcome outcome = Outcome.values()[random.nextInt(3)];
                    history.add(operation(
                            called, outcome == Outcome.UNKNOWN ? NEVER : returned, swap(someValue, "v" + i, outcome)));
                }
                default -> history.add(operation(called, returned, read(someValue)));
            }
        }
        return history;
    }

    private static boolean bruteForce(List<Operation> remaining, String value) {
        if (remaining.stream().allMatch(operation -> operation.returned() == NEVER)) {
            return true;
        }
        long firstReturn =
                remaining.stream().mapToLong(Operation::returned).min().orElseThrow();
        for (Operation next : remaining) {
            if (next.called() > firstReturn) {
                continue;
            }
            Optional<String> nextValue = LinearizabilityChecker.apply(next, value);
            if (nextValue.isPresent()) {
                var rest = new ArrayList<>(remaining);
                rest.remove(next);
                if (bruteForce(rest, nextValue.get())) {
                    return true;
                }
            }
        }
        return false;
    }

    /**
     * Returns a linearizable history of overlapping operations, each of which takes effect between its invocation and
     * its response.
     */
    private static List<Operation> randomHistory(Random random, int count) {
        var history = new ArrayList<Operation>();
        String value = "";
        for (int i = 0; i < count; i++) {
            long effectTime = 100L * (i + 10);
            long called = effectTime - random.nextInt(250);
            long returned = random.nextInt(50) == 0 ? NEVER : effectTime + random.nextInt(250);
            if (random.nextBoolean() && returned != NEVER) {
                history.add(operation(called, returned, read(value)));
            } else {
                value = "v" + i;
                history.add(operation(called, returned, write(value)));
            }
        }
        history.add(operation(900_000, 900_001, write("last")));
        history.add(operation(900_002, 900_003, read("last")));
        return history;
    }

    private static boolean isLinearizable(Operation... history) {
        return LinearizabilityChecker.isLinearizable(Arrays.asList(history));
    }

    private static Operation operation(long called, long returned, Operation.Action action) {
        return new Operation(action, called, returned);
    }

    private static Read read(String value) {
        return new Read(value);
    }

    private static Write write(String value) {
        return new Write(value);
    }

    private static Swap swap(String expected, String value, Outcome outcome) {
        return new Swap(expected, value, outcome);
    }
}
