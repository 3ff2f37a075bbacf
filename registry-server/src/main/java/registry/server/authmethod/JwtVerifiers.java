package registry.server.authmethod;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.server.feature.ServerContext;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * The verifiers of all auth methods. Every server keeps their keys current in the background, so that the first login
 * on a new leader does not wait for a fetch. Thread-safe.
 */
final class JwtVerifiers implements AutoCloseable {
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    private final StateStore store;
    private final Clock clock;
    private final Loop loop;

    /** The verifiers by the lowercase name of their auth method. */
    private final Map<String, JwtVerifier> verifiers = new ConcurrentHashMap<>();

    private JwtVerifiers(StateStore store, Clock clock) {
        this.store = store;
        this.clock = clock;
        this.loop = new Loop("auth-method-keys", clock, _ -> refreshKeys());
    }

    static JwtVerifiers of(ServerContext server) {
        return server.components().get(JwtVerifiers.class, () -> new JwtVerifiers(server.store(), server.clock()));
    }

    void start() {
        loop.start();
    }

    JwtVerifier get(AuthMethod method) {
        return Objects.requireNonNull(verifiers.compute(
                Keys.fold(method.name()),
                (_, cached) -> cached != null && cached.config().equals(method.config())
                        ? cached
                        : new JwtVerifier(method, clock)));
    }

    private Duration refreshKeys() throws InterruptedException {
        State state = store.current();
        verifiers.keySet().removeIf(name -> AuthMethodTables.method(state, name) == null);
        for (String name : state.table(AuthMethodTables.METHODS).rows().keySet()) {
            // Read the method again, because the previous fetch may have taken seconds.
            AuthMethod method = AuthMethodTables.method(store.current(), name);
            if (method != null && !method.config().jwksUrl().isEmpty()) {
                get(method).refreshKeys();
            }
        }
        return POLL_INTERVAL;
    }

    @Override
    public void close() {
        loop.close();
    }
}
