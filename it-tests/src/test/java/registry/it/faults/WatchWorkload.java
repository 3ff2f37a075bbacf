package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import registry.api.json.Json;
import registry.common.client.RegistryClient;

/**
 * A workload that detects lost wakeups of blocking queries. Two watchers per agent watch the same key, one in the
 * default and one in the stale consistency mode. Before it writes the key again, the workload waits until all watchers
 * have seen the previous value or a lost wakeup has been recorded. A later write therefore cannot hide a lost wakeup.
 * The index that a watcher receives must never decrease.
 */
public final class WatchWorkload extends Workload {
    private static final Duration WAIT_TIME = Duration.ofSeconds(40);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(44);
    private static final Duration WRITE_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(5);
    private static final Duration ERROR_BACKOFF = Duration.ofMillis(50);
    private static final String KEY = "/v1/kv/watched";

    private final ActiveFaults activeFaults;
    private final Duration wakeupTimeout;
    private final List<Watcher> watchers = new ArrayList<>();
    private final List<String> violations = Collections.synchronizedList(new ArrayList<>());
    private final AtomicLong written = new AtomicLong();
    private volatile long acknowledgedAt = System.nanoTime();

    private static final class Watcher {
        private final URI agent;
        private final String consistency;
        private volatile long index;
        private volatile long lastSeenValue;
        private volatile boolean reported;

        Watcher(URI agent, String consistency) {
            this.agent = agent;
            this.consistency = consistency;
        }

        @Override
        public String toString() {
            return "watcher on " + agent + consistency;
        }
    }

    /**
     * Creates a workload that writes through the first agent.
     *
     * @param wakeupTimeout the time within which every watcher must see a write. It starts when the write is
     *     acknowledged or when the last fault ends, whichever is later.
     */
    public WatchWorkload(List<URI> agents, ActiveFaults activeFaults, Duration wakeupTimeout) {
        super(Duration.ofMillis(1));
        this.activeFaults = activeFaults;
        this.wakeupTimeout = wakeupTimeout;
        for (URI agent : agents) {
            for (String consistency : List.of("", "&stale")) {
                var watcher = new Watcher(agent, consistency);
                watchers.add(watcher);
                addWorker(agent, client -> watch(client, watcher));
            }
        }
        addWorker(agents.getFirst(), this::write);
    }

    public long rounds() {
        return written.get();
    }

    private void write(RegistryClient client) throws InterruptedException {
        long number = written.get() + 1;
        try {
            byte[] value = Long.toString(number).getBytes(UTF_8);
            // A write that timed out can still be applied much later. Check-and-set keeps such a
            // write from overwriting a higher number before the watchers have seen that number.
            String target = KEY + "?cas=" + modifyIndex(client);
            if (client.put(target, value, WRITE_TIMEOUT).text().strip().equals("true")) {
                acknowledgedAt = System.nanoTime();
                written.set(number);
                awaitAll(number);
                return;
            }
        } catch (IOException e) {
            // The next iteration writes the same number again. This is safe even if the write was
            // applied, because writing an unchanged value does not modify the key.
        }
        LockSupport.parkNanos(POLL_INTERVAL.toNanos());
    }

    /** Returns the key's {@code ModifyIndex}, or 0 if the key does not exist or the read is rejected. */
    private static long modifyIndex(RegistryClient client) throws IOException, InterruptedException {
        var response = client.get(KEY, WRITE_TIMEOUT);
        return response.isOk() ? Json.tree(response.body()).at("/0/ModifyIndex").asLong() : 0;
    }

    private void awaitAll(long number) {
        while (isRunning() && watchers.stream().anyMatch(watcher -> watcher.lastSeenValue < number)) {
            long now = System.nanoTime();
            if (activeFaults.isFaultFree()
                    && now - acknowledgedAt > wakeupTimeout.toNanos()
                    && now - activeFaults.faultFreeSinceNanos() > wakeupTimeout.toNanos()) {
                watchers.stream()
                        .filter(watcher -> watcher.lastSeenValue < number && !watcher.reported)
                        .forEach(watcher -> {
                            watcher.reported = true;
                            violations.add("%s did not see value %d within %s; it last saw value %d at index %d"
                                    .formatted(watcher, number, wakeupTimeout, watcher.lastSeenValue, watcher.index));
                        });
                return;
            }
            LockSupport.parkNanos(POLL_INTERVAL.toNanos());
        }
    }

    private void watch(RegistryClient client, Watcher watcher) throws InterruptedException {
        try {
            String queryString =
                    "?raw&index=%d&wait=%ds%s".formatted(watcher.index, WAIT_TIME.toSeconds(), watcher.consistency);
            var response = client.get(KEY + queryString, REQUEST_TIMEOUT);
            long index = response.index().orElse(-1);
            if (response.status() == 200 && index >= 0) {
                if (index < watcher.index) {
                    violations.add("%s: index decreased from %d to %d".formatted(watcher, watcher.index, index));
                }
                watcher.index = index;
                watcher.lastSeenValue = Long.parseLong(response.text());
                return;
            }
        } catch (IOException e) {
            // Retry with the same index.
        }
        LockSupport.parkNanos(ERROR_BACKOFF.toNanos());
    }

    @Override
    public List<String> violations() {
        return List.copyOf(violations);
    }
}
