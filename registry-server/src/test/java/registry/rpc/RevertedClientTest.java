package registry.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import registry.api.ApiException;
import registry.api.ApiException.Kind;
import registry.api.json.Json;
import registry.server.TestServer;
import registry.server.session.SessionEndpoint;
import registry.server.session.SessionTable;

/**
 * Tests a client whose host is reverted to memory snapshots, while requests and responses get lost. Each write creates
 * a session with a name of its own, so its result and the state show what was applied. Writes overlap by starting
 * inside another write's attempt.
 */
class RevertedClientTest {
    private static final int STEPS = 100;

    private record Snapshot(long nanos, Map<String, Object> fields, Map<String, RequestId> pending) {}

    @AutoClose
    private final TestServer test = new TestServer();

    private long nanos;
    private final RequestIdGenerator ids = new RequestIdGenerator(() -> nanos);

    @AutoClose
    private final RetryingServerClient client = new Client();

    private final Random random = new Random();
    private final Map<String, RequestId> pending = new LinkedHashMap<>();

    /** The session IDs in the responses, by the name of the write. */
    private final Map<String, String> acknowledged = new HashMap<>();

    private final Set<String> interrupted = new HashSet<>();
    private @Nullable Snapshot snapshot;

    /** The generator's true state while {@link #resume} has changed it. */
    private @Nullable Snapshot afterResume;

    private int writes;
    private boolean clockAdvances;

    /** Whether a new write can repeat a number. Only its first attempt can detect that, so no attempt is lost. */
    private boolean numbersRepeat;

    static Stream<Arguments> histories() {
        long first = Long.getLong("registry.seed", 1);
        return Stream.iterate(first, seed -> seed + 1)
                .limit(Integer.getInteger("registry.runs", 4))
                .map(seed -> Arguments.of(seed, seed % 2 == 0));
    }

    @ParameterizedTest
    @MethodSource("histories")
    void eachWriteIsAppliedOnceAndGetsItsOwnResult(long seed, boolean clockAdvances) throws Exception {
        random.setSeed(seed);
        this.clockAdvances = clockAdvances;
        numbersRepeat = !clockAdvances;
        test.register("{\"Node\": \"db\", \"Address\": \"10.0.0.5\"}");
        for (int step = 0; step < STEPS; step++) {
            switch (random.nextInt(5)) {
                case 0 -> snapshot = capture();
                case 1 -> revert();
                default -> write();
            }
        }

        Map<String, String> applied = new HashMap<>();
        for (var row : test.state().table(SessionTable.SESSIONS).rows().values()) {
            assertThat(applied.put(row.session().name(), row.session().id()))
                    .as("a second application of %s", row.session().name())
                    .isNull();
        }
        assertThat(applied).containsAllEntriesOf(acknowledged);
    }

    private void write() throws InterruptedException {
        nanos += clockAdvances ? random.nextInt(1_000_000_000) : 0;
        send("write-" + writes++);
    }

    private void send(String name) throws InterruptedException {
        byte[] body = Json.write(Map.of("Name", name, "Node", "db", "NodeChecks", List.of()));
        try {
            ApiResponse response = client.call(
                    ServerRequest.of(SessionEndpoint.CREATE, Credential.NONE).withBody(body));
            acknowledged.put(name, Json.tree(response.body()).path("ID").asString());
        } catch (ApiException e) {
            assertThat(e.kind()).as("%s: %s", name, e.text()).isEqualTo(Kind.UNKNOWN);
            assertThat(interrupted).as("the writes that may fail").contains(name);
        } finally {
            pending.remove(name);
        }
    }

    private ApiResponse attempt(ServerRequest request, RetryState retryState) throws InterruptedException {
        String name = Json.tree(request.body()).path("Name").asString();
        if (afterResume != null) {
            assertThat(retryState.requestId()).isEqualTo(pending.get(name));
            restore(afterResume);
            afterResume = null;
            throw lose(name);
        }
        pending.put(name, Objects.requireNonNull(retryState.requestId()));
        if (!numbersRepeat && random.nextInt(6) == 0) {
            snapshot = capture();
        }
        if (random.nextInt(6) == 0) {
            write();
        }
        int fault = numbersRepeat ? -1 : random.nextInt(10);
        if (fault == 0) {
            throw lose(name);
        }
        try {
            ApiResponse response = RpcTarget.local(test.server).send(request, retryState);
            if (fault == 1) {
                throw lose(name);
            }
            return response;
        } finally {
            if (random.nextInt(6) == 0) {
                write();
            }
        }
    }

    private ApiException lose(String name) {
        interrupted.add(name);
        return new ApiException(Kind.UNKNOWN, "connection reset");
    }

    private Snapshot capture() {
        Map<String, Object> fields = new HashMap<>();
        try {
            for (String name : List.of("client", "lastNumber")) {
                fields.put(name, field(name).get(ids));
            }
            fields.put("pendingNumbers", new TreeSet<>((Set<?>)
                    field("pendingNumbers").get(ids)));
        } catch (ReflectiveOperationException e) {
            throw new LinkageError(e.getMessage(), e);
        }
        return new Snapshot(nanos, fields, new LinkedHashMap<>(pending));
    }

    /** Restores the snapshot. Its pending writes find their connection closed, and are retried. */
    private void revert() throws InterruptedException {
        Snapshot saved = snapshot;
        if (saved == null) {
            return;
        }
        restore(saved);
        pending.putAll(saved.pending());
        numbersRepeat |= !pending.isEmpty();
        if (random.nextBoolean()) {
            write();
        }
        for (var write : saved.pending().entrySet()) {
            resume(write.getKey(), write.getValue());
        }
        numbersRepeat = !clockAdvances;
    }

    /** Repeats a write up to its first attempt, by making the generator return its ID again. */
    private void resume(String name, RequestId id) throws InterruptedException {
        afterResume = capture();
        Set<Long> older = id.oldest() < id.number() ? Set.of(id.oldest()) : Set.of();
        restore(new Snapshot(
                0, Map.of("client", id.client(), "lastNumber", id.number() - 1, "pendingNumbers", older), Map.of()));
        pending.put(name, new RequestId(id.client(), id.number(), id.oldest()));
        send(name);
    }

    private void restore(Snapshot saved) {
        nanos = saved.nanos();
        try {
            for (var entry : saved.fields().entrySet()) {
                field(entry.getKey())
                        .set(ids, entry.getValue() instanceof Set<?> set ? new TreeSet<>(set) : entry.getValue());
            }
        } catch (ReflectiveOperationException e) {
            throw new LinkageError(e.getMessage(), e);
        }
    }

    private static Field field(String name) throws NoSuchFieldException {
        Field field = RequestIdGenerator.class.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    private final class Client extends RetryingServerClient {
        Client() {
            super(ids);
        }

        @Override
        protected RpcTarget selectServer(boolean allowStale, @Nullable RpcTarget lastFailed) {
            return RevertedClientTest.this::attempt;
        }

        @Override
        protected ApiException noServerError() {
            return ApiException.noLeader();
        }

        @Override
        protected int maxServerLeaderWaitMillis() {
            return 0;
        }

        @Override
        protected long checkServers(boolean idle) {
            return IDLE_CHECK_INTERVAL_MILLIS;
        }
    }
}
