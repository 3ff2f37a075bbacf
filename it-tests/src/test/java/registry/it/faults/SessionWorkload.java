package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentApi;

/**
 * A workload in which one worker per agent keeps a session alive. It verifies that no session expires within twice its
 * TTL after a successful renewal was sent, and that a session that is not renewed does expire.
 */
public final class SessionWorkload extends Workload {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration RENEWAL_INTERVAL = Duration.ofMillis(250);

    private final Duration ttl;
    private final List<String> violations = new CopyOnWriteArrayList<>();
    private final AtomicLong renewals = new AtomicLong();
    private @Nullable Lease abandoned;

    /** A session, and the {@link System#nanoTime} at which its creation or its last successful renewal was sent. */
    private record Lease(String session, long sentNanos) {}

    public SessionWorkload(List<URI> agents, Duration ttl) {
        super(REQUEST_TIMEOUT);
        this.ttl = ttl;
        agents.forEach(agent -> addWorker(agent, new Holder()));
    }

    private final class Holder implements Task {
        private @Nullable Lease lease;

        @Override
        public void run(RegistryClient client) throws InterruptedException {
            try {
                lease = lease == null ? create(client) : renew(client, lease);
            } catch (IOException ignored) {
                // The agent is restarting.
            }
            Thread.sleep(RENEWAL_INTERVAL);
        }
    }

    private @Nullable Lease create(RegistryClient client) throws IOException, InterruptedException {
        long sentNanos = System.nanoTime();
        byte[] body =
                "{\"TTL\":\"%ds\",\"NodeChecks\":[]}".formatted(ttl.toSeconds()).getBytes(UTF_8);
        RegistryClient.Response response = client.put("/v1/session/create", body, REQUEST_TIMEOUT);
        return response.isOk() ? new Lease(Json.tree(response.body()).path("ID").asString(), sentNanos) : null;
    }

    private @Nullable Lease renew(RegistryClient client, Lease lease) throws IOException, InterruptedException {
        long sentNanos = System.nanoTime();
        RegistryClient.Response response =
                client.put("/v1/session/renew/" + lease.session, new byte[0], REQUEST_TIMEOUT);
        if (response.isOk()) {
            renewals.incrementAndGet();
            return new Lease(lease.session, sentNanos);
        }
        if (response.status() != 404) {
            return lease;
        }
        checkExpiry(lease);
        return null;
    }

    private void checkExpiry(Lease lease) {
        Duration age = Duration.ofNanos(System.nanoTime() - lease.sentNanos);
        if (age.compareTo(ttl.multipliedBy(2)) < 0) {
            violations.add("session %s expired %s after its last renewal".formatted(lease.session, age));
        }
    }

    /** Creates a session that is never renewed. */
    public void abandonSession(AgentApi agent) {
        abandoned =
                await().ignoreException(IOException.class).until(() -> create(agent.client()), lease -> lease != null);
    }

    /** Waits until the last abandoned session has expired, and another session has been renewed after that. */
    public void awaitExpiry(AgentApi agent) {
        String path = "/v1/session/info/" + abandoned.session;
        awaitWakeUp().until(() -> agent.get(path).text().equals("[]"));
        checkExpiry(abandoned);
        long count = renewals.get();
        await().until(() -> renewals.get() > count);
    }

    @Override
    public List<String> violations() {
        return List.copyOf(violations);
    }
}
