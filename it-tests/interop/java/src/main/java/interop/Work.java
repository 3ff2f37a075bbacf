package interop;

import java.io.IOException;
import java.util.function.BooleanSupplier;

/** Settings and assertions that the client tests share. */
final class Work {
    static final String HOST = System.getenv("REGISTRY_HOST");
    static final int PORT = Integer.parseInt(System.getenv("REGISTRY_PORT"));

    /** The ACL token, or an empty string if ACLs are disabled. */
    static final String TOKEN = System.getenv("CLIENT_TOKEN");

    static final String NAME = "java-" + Long.toHexString(System.nanoTime());

    private Work() {}

    static void check(boolean condition, String description) {
        if (!condition) {
            throw new IllegalStateException("assertion failed: " + description);
        }
    }

    static void within(long millis, BooleanSupplier condition, String description)
            throws InterruptedException {
        long deadline = System.nanoTime() + millis * 1_000_000;
        while (!condition.getAsBoolean()) {
            check(System.nanoTime() < deadline, description);
            Thread.sleep(20);
        }
    }

    /** Records a call of a watch's listener, for {@link #quietPeriod} to count. */
    static void notified() {
        System.out.println("watch notified");
    }

    /** Runs {@code quiet-period.sh}, allowing five requests and no call of {@link #notified}. */
    static void quietPeriod() throws IOException, InterruptedException {
        var script =
                new ProcessBuilder(
                        System.getenv("QUIET_PERIOD"),
                        "5",
                        "notifications",
                        "0",
                        "grep -c '^watch notified' \"$CLIENT_LOG\"");
        check(script.inheritIO().start().waitFor() == 0, "the quiet period");
    }

    /**
     * Prints the summary and exits explicitly, because some clients leave non-daemon threads
     * running.
     */
    static void done(String summary) {
        System.out.println(summary);
        System.exit(0);
    }
}
