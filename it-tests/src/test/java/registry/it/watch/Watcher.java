package registry.it.watch;

import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.MissingNode;

/**
 * A client that repeats one blocking query. Its wait time outlasts every assertion, and it keeps its index after an
 * error, so only a wakeup brings it up to date.
 */
final class Watcher implements AutoCloseable {
    private static final Duration RETRY_DELAY = Duration.ofMillis(100);
    private static final int PACING_TIMEOUT_MILLIS = 50;

    /** A response, whose body is missing unless the status is 200. */
    record Result(int status, JsonNode body) {
        static Result of(int status, byte[] body) {
            return new Result(status, status == 200 ? Json.tree(body) : MissingNode.getInstance());
        }

        @Override
        public String toString() {
            return "%d %.500s".formatted(status, body);
        }
    }

    private final Site site;
    private final Node agent;
    private final String path;
    private final String mode;
    private final RegistryClient client;
    private final Semaphore responses = new Semaphore(0);
    private final Thread thread;
    private volatile Result last = Result.of(0, new byte[0]);
    private volatile Throwable failure;

    /**
     * Starts watching.
     *
     * @param mode the query parameter that selects the consistency mode, such as {@code stale}
     */
    Watcher(Site site, Node agent, String token, String path, String mode) {
        this.site = site;
        this.agent = agent;
        this.path = path + (path.contains("?") ? "&" : "?") + "dc=dc1&";
        this.mode = mode;
        client = new RegistryClient(agent.client().agent(), token);
        thread = Thread.ofVirtual()
                .uncaughtExceptionHandler((_, e) -> failure = e)
                .start(this::watch);
    }

    private void watch() {
        String cursor = "";
        while (last.status() != 403) {
            try {
                cursor = query(cursor);
            } catch (IOException e) {
                if (!site.isChangingLeader()) {
                    throw new AssertionError(e);
                }
                LockSupport.parkNanos(RETRY_DELAY.toNanos());
            } catch (InterruptedException closed) {
                return;
            }
        }
    }

    /** Sends one query, and returns the parameter that makes the next one block. */
    private String query(String cursor) throws IOException, InterruptedException {
        // With a sink, the client reports a truncated response instead of repeating the request.
        var body = new ByteArrayOutputStream();
        Response response =
                client.send("GET", path + mode + "&wait=10m" + cursor, new byte[0], Duration.ofHours(1), body);
        if (!Set.of(200, 403, 404).contains(response.status())) {
            throw new IOException(response.status() + " " + response.text());
        }
        last = Result.of(response.status(), body.toByteArray());
        responses.release();
        return response.status() == 403
                ? ""
                : response.header("X-Consul-ContentHash")
                        .map(hash -> "&hash=" + hash)
                        .orElseGet(() ->
                                "&index=" + response.header("X-Consul-Index").orElseThrow());
    }

    /** Returns the last response, or throws if any query has failed. */
    Result last() {
        if (failure != null) {
            throw new IllegalStateException(this + " failed", failure);
        }
        return last;
    }

    /** Returns the response to a new, consistent read. */
    Result current() throws IOException, InterruptedException {
        Response response = client.get(path + "consistent", WAIT_TIMEOUT);
        return Result.of(response.status(), response.body());
    }

    boolean isCached() {
        return mode.equals("cached");
    }

    /** Waits briefly for a response since the previous call. The next query is then on its way. */
    void pace() throws InterruptedException {
        if (responses.tryAcquire(PACING_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)) {
            responses.drainPermits();
        }
    }

    @Override
    public void close() {
        thread.interrupt();
        client.close();
    }

    @Override
    public String toString() {
        return path + mode + " on " + agent;
    }
}
