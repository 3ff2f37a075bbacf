package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntPredicate;
import java.util.stream.Stream;
import org.opentest4j.TestAbortedException;
import registry.it.fixture.Soak;

/** The runner of random histories. See "Operator histories" in docs/internals/testing.md for the system properties. */
final class Histories {
    private static final long FIRST_SEED = Long.getLong("registry.seed", 1);
    static final int CONCURRENT_HISTORIES = Integer.getInteger("registry.concurrentHistories", 3);

    /** A history that fails by throwing an {@link AssertionError}. */
    interface History {
        void run(long seed) throws Exception;
    }

    private Histories() {}

    /** Runs a history for each seed, and then fails if any of them has failed. */
    static void runAll(History history) throws InterruptedException, ExecutionException {
        Integer count = Integer.getInteger("registry.histories");
        IntPredicate shouldRun = count == null ? Soak.rounds() : number -> number < count;
        var next = new AtomicInteger();
        Queue<AssertionError> failures = new ConcurrentLinkedQueue<>();
        Callable<Void> worker = () -> {
            for (int number = next.getAndIncrement(); shouldRun.test(number); number = next.getAndIncrement()) {
                try {
                    history.run(FIRST_SEED + number);
                } catch (AssertionError e) {
                    failures.add(e);
                }
            }
            return null;
        };
        try (ExecutorService workers = Executors.newFixedThreadPool(CONCURRENT_HISTORIES)) {
            for (Future<Void> result : workers.invokeAll(Collections.nCopies(CONCURRENT_HISTORIES, worker))) {
                if (result.state() == Future.State.FAILED && result.exceptionNow() instanceof TestAbortedException e) {
                    throw e;
                }
                result.get();
            }
        }
        assertThat(failures).isEmpty();
    }

    /** Returns the steps in {@code registry.steps}, or {@code randomSteps} if that property is not set. */
    static <T extends Enum<T>> List<T> steps(Class<T> type, List<T> randomSteps) {
        String names = System.getProperty("registry.steps");
        return names == null
                ? randomSteps
                : Stream.of(names.split(","))
                        .map(name -> Enum.valueOf(type, name))
                        .toList();
    }
}
