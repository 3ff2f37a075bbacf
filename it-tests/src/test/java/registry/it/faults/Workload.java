package registry.it.faults;

import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import registry.common.client.RegistryClient;

/**
 * A set of workers that send requests in a loop while faults are injected. After the workers have stopped,
 * {@link #violations} reports whether the responses were correct.
 */
public abstract class Workload implements AutoCloseable {
    private final List<Runnable> workers = new ArrayList<>();
    private final List<Thread> threads = new ArrayList<>();
    private final Duration stopTimeout;
    private volatile boolean running;
    private volatile String token = "";

    /**
     * Creates a workload with no workers.
     *
     * @param stopTimeout how long {@link #stop} waits for a worker's current request before it interrupts the worker
     */
    public Workload(Duration stopTimeout) {
        this.stopTimeout = stopTimeout;
    }

    /** One iteration of a worker's loop. It must handle network errors itself. */
    public interface Task {
        void run(RegistryClient client) throws InterruptedException;
    }

    /** Adds a worker that repeats {@code task} with a client for the given agent. */
    public final void addWorker(URI agent, Task task) {
        workers.add(() -> {
            try (var client = new RegistryClient(agent, token)) {
                while (running) {
                    task.run(client);
                }
            } catch (InterruptedException stopped) {
                // The workload was stopped.
            }
        });
    }

    /** Starts all workers. They run on virtual threads so that their socket I/O can be interrupted. */
    public final void start() {
        running = true;
        workers.forEach(worker -> threads.add(Thread.ofVirtual().name("caller").start(worker)));
    }

    /** Restarts all workers with the given ACL token. */
    public final void useToken(String secret) throws InterruptedException {
        stop();
        token = secret;
        start();
    }

    /** Returns the ACL token that the workers send, or an empty string if there is none. */
    public final String token() {
        return token;
    }

    final boolean isRunning() {
        return running;
    }

    /**
     * Stops all workers and waits for them. A worker is interrupted only if it does not finish within the stop timeout,
     * for example because it is in a blocking query.
     */
    public final void stop() throws InterruptedException {
        running = false;
        for (Thread thread : threads) {
            if (!thread.join(stopTimeout)) {
                thread.interrupt();
                thread.join();
            }
        }
        threads.clear();
    }

    /**
     * Returns a description of each violation. Call this after the workload has stopped and the cluster has recovered.
     */
    public abstract List<String> violations() throws Exception;

    /** Releases the resources of a subclass after all workers have stopped. */
    void release() {}

    @Override
    public final void close() throws InterruptedException {
        stop();
        release();
    }
}
