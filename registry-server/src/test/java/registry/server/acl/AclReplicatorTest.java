package registry.server.acl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.ByteArrayInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.AclPolicy;
import registry.api.AclReplication;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.DefaultPolicy;
import registry.rpc.Credential;
import registry.rpc.Datacenters;
import registry.rpc.RetryingServerClient;
import registry.rpc.RpcTarget;
import registry.rpc.ServerRequest;
import registry.server.TestClock;
import registry.server.TestServer;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.kv.KvEndpoint;
import registry.server.rpc.Proposer;
import registry.server.rpc.TokenResolver;
import registry.server.snapshot.Archives;
import registry.server.snapshot.RestoreUploader;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import tools.jackson.databind.JsonNode;

/** Tests ACL replication from a primary to a secondary datacenter. */
final class AclReplicatorTest {
    private static final String ROOT = "root";
    private static final String RULES = "key_prefix \"\" { policy = \"read\" }";

    private final AtomicBoolean isLeader = new AtomicBoolean(true);
    private final AtomicReference<Instant> now = new AtomicReference<>(Instant.parse("2026-01-01T00:00:00Z"));

    @TempDir
    private Path primaryDir;

    @TempDir
    private Path dataDir;

    private volatile TestServer primary;
    private TestServer secondary;
    private PrimaryLink link;

    /** A link to the primary datacenter that a test can cut. */
    private final class PrimaryLink extends RetryingServerClient implements Datacenters {
        private volatile boolean cut;

        @Override
        protected @Nullable RpcTarget selectServer(boolean stale, @Nullable RpcTarget failed) {
            return cut ? null : RpcTarget.local(primary.server);
        }

        @Override
        protected long checkServers(boolean quiet) {
            throw new UnsupportedOperationException();
        }

        @Override
        protected ApiException noServerError() {
            return new ApiException(ApiException.Kind.UNREACHABLE, "cut");
        }

        @Override
        protected int maxServerLeaderWaitMillis() {
            return 0;
        }

        @Override
        public RetryingServerClient in(String datacenter) {
            return this;
        }

        @Override
        public List<String> names() {
            return List.of("dc0");
        }
    }

    @BeforeEach
    void start() {
        primary = server(primaryDir, ROOT);
        secondary = server(dataDir, "");
        link = new PrimaryLink();
    }

    /** Starts a server and waits until its built-in tokens exist. */
    private static TestServer server(Path dataDir, String management) {
        var config = AclConfig.enabledWith(DefaultPolicy.DENY)
                .withInitialManagement(management)
                .withTrustedMembers(true);
        var server = new TestServer(dataDir, config);
        // One command creates the built-in tokens and the global-management policy.
        ServerRequest listPolicies = TestServer.query("GET /v1/acl/policies", "", 0, Duration.ZERO)
                .with(Credential.ServerAuthority.INSTANCE);
        await().ignoreExceptions()
                .until(() -> TestServer.write(server.server, listPolicies).contains("global-management"));
        return server;
    }

    @AfterEach
    void stop() {
        secondary.close();
        primary.close();
        link.close();
    }

    private void startReplication() {
        secondary.server.startAclReplication(new PrimaryDatacenter("dc0", link, () -> ROOT));
    }

    private static JsonNode write(TestServer target, String secret, String route, String id, Object body) {
        return target.as(secret).write(route, id, body);
    }

    private static String createPolicy(TestServer target, String secret, String name, String rules) {
        var policy = Map.of("Name", name, "Rules", rules);
        return write(target, secret, "PUT /v1/acl/policy", "", policy)
                .path("ID")
                .asString();
    }

    private static JsonNode createToken(TestServer target, String secret, String policy, boolean local) {
        var policies = List.of(Map.of("Name", policy));
        var token = Map.of("Description", policy, "Policies", policies, "Local", local);
        return write(target, secret, "PUT /v1/acl/token", "", token);
    }

    private static void deleteToken(TestServer target, JsonNode token) {
        write(target, ROOT, "DELETE /v1/acl/token/", token.path("AccessorID").asString(), "");
    }

    /** Returns whether the secondary datacenter allows the token to read a key. */
    private boolean mayRead(String secret) {
        try {
            var read = ServerRequest.of(KvEndpoint.GET, new Credential.Token(secret), "a");
            return !secondary.server.call(read).found();
        } catch (ApiException denied) {
            assertThat(denied.kind()).isEqualTo(ApiException.Kind.FORBIDDEN);
            return false;
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private AclReplication status(String secret) {
        JsonNode status = write(secondary, secret, "GET /v1/acl/replication", "", "");
        return Json.read(Json.write(status), AclReplication.class);
    }

    @Test
    void replicatesCreationAndDeletionOfGlobalTokens() {
        createPolicy(primary, ROOT, "app", RULES);
        JsonNode old = createToken(primary, ROOT, "app", false);
        JsonNode local = createToken(primary, ROOT, "app", true);
        startReplication();
        await().until(() -> mayRead(old.path("SecretID").asString()));
        assertThat(mayRead(local.path("SecretID").asString())).isFalse();

        // A token that is created through the secondary is usable there immediately.
        JsonNode created = createToken(secondary, ROOT, "app", false);
        assertThat(mayRead(created.path("SecretID").asString())).isTrue();
        deleteToken(primary, created);
        await().until(() -> !mayRead(created.path("SecretID").asString()));
        for (String token : List.of("", ROOT, "unknown")) {
            assertThatThrownBy(() -> secondary.as(token).write("PUT /v1/acl/bootstrap", "", Map.of()))
                    .hasMessage("ACLs must be bootstrapped in the primary datacenter dc0");
        }
    }

    @Test
    void rejectsDeletionBySecretInSecondary() {
        createPolicy(primary, ROOT, "app", RULES);
        startReplication();
        await().until(() -> mayRead(ROOT));

        for (boolean local : List.of(true, false)) {
            JsonNode token = createToken(secondary, ROOT, "app", local);
            String secret = token.path("SecretID").asString();
            assertThatThrownBy(() -> write(secondary, ROOT, "DELETE /v1/acl/token/", secret, ""))
                    .hasMessageContaining("specify its AccessorID");
            deleteToken(secondary, token);
            await().until(() -> !mayRead(secret));
        }
    }

    @Test
    void bootstrapNeedsResetFileAfterReplicationIsDisabled() throws Exception {
        startReplication();
        await().until(() -> mayRead(ROOT));
        byte[] replicated = Archives.of(secondary.state(), Fsm.TABLES);
        secondary.close();
        secondary = server(dataDir, "");
        new RestoreUploader(secondary.server, Credential.ServerAuthority.INSTANCE)
                .run(new ByteArrayInputStream(replicated));

        Supplier<JsonNode> bootstrap = () -> secondary.write("PUT /v1/acl/bootstrap", "", Map.of());
        String denial = assertThrows(ApiException.class, bootstrap::get).text();
        assertThat(denial).contains("no longer allowed");

        Files.writeString(dataDir.resolve("acl-bootstrap-reset"), denial.replaceAll("\\D", ""));
        assertThat(mayRead(bootstrap.get().path("SecretID").asString())).isTrue();
    }

    /**
     * The replicator's blocking query expires after 15 seconds, so only a wakeup can meet the deadline. If a busy host
     * misses the deadline, the scenario is repeated.
     */
    @Test
    void deletionWakesReplication() {
        createPolicy(primary, ROOT, "app", RULES);
        startReplication();
        await().untilAsserted(() -> {
            JsonNode token = createToken(primary, ROOT, "app", false);
            long createdNanos = System.nanoTime();
            String secret = token.path("SecretID").asString();
            await().until(() -> mayRead(secret));
            deleteToken(primary, token);
            await().until(() -> !mayRead(secret));
            assertThat(Duration.ofNanos(System.nanoTime() - createdNanos)).isLessThan(Duration.ofSeconds(10));
        });
    }

    @Test
    void reportsDeniedReplicationToken() {
        secondary.server.startAclReplication(new PrimaryDatacenter("dc0", link, () -> "made up"));
        await().until(() -> status("")
                .lastErrorMessage()
                .equals("the primary datacenter rejected the token in acl.tokens.replication: ACL not found"));
    }

    /** The web UI and the CLI read an object in the secondary, change one field, and send the whole object. */
    @Test
    void rejectsUpdateFromOutdatedReplicaUntilReplicationResumes() {
        var replicationToken = new AtomicReference<>(ROOT);
        secondary.server.startAclReplication(new PrimaryDatacenter("dc0", link, replicationToken::get));
        String id = createPolicy(primary, ROOT, "app", RULES);
        JsonNode token = createToken(primary, ROOT, "app", false);
        await().until(() -> mayRead(token.path("SecretID").asString()));
        replicationToken.set("made up");
        await().until(() -> {
            createToken(primary, ROOT, "app", false);
            return !status("").lastErrorMessage().isEmpty();
        });
        write(primary, ROOT, "PUT /v1/acl/policy/", id, Map.of("Name", "app", "Rules", ""));

        assertThatThrownBy(() -> write(secondary, ROOT, "PUT /v1/acl/policy/", id, Map.of("Name", "b", "Rules", RULES)))
                .hasMessageContainingAll("replication is failing", "primary datacenter dc0", "ACL not found");

        // These writes do not depend on a replica.
        String local =
                createToken(secondary, ROOT, "app", true).path("AccessorID").asString();
        write(secondary, ROOT, "PUT /v1/acl/token/", local, Map.of("Description", "changed", "Local", true));
        deleteToken(secondary, createToken(primary, ROOT, "app", false));

        replicationToken.set(ROOT);
        await().until(() -> status("").lastErrorMessage().isEmpty());
        assertThat(mayRead(token.path("SecretID").asString())).isFalse();
        write(secondary, ROOT, "PUT /v1/acl/policy/", id, Map.of("Name", "app", "Rules", RULES));
        await().until(() -> mayRead(token.path("SecretID").asString()));
    }

    @Test
    void newLeaderDefersUpdatesUntilItsFirstRound() {
        var secret = new CompletableFuture<String>();
        try (AclReplicator replicator = standaloneReplicator(secret::join)) {
            try {
                assertThat(assertThrows(ApiException.class, replicator::requireCurrentReplicas)
                                .kind())
                        .isEqualTo(ApiException.Kind.NO_LEADER);
            } finally {
                secret.complete(ROOT);
            }
            await().ignoreException(ApiException.class).untilAsserted(replicator::requireCurrentReplicas);
        }
    }

    /** Starts a replicator with its own store, which reads {@link #isLeader} and {@link #now}. */
    private AclReplicator standaloneReplicator(Supplier<String> secret) {
        var store = new StateStore(new StateWatches(waiters -> {}));
        var proposer = new Proposer() {
            @Override
            public <R> R propose(Op<R> op) {
                store.replace(Fsm.after(store.current(), store.current().index() + 1, 0, op));
                return null;
            }
        };
        return new AclReplicator(
                "dc1",
                new PrimaryDatacenter("dc0", link, secret),
                store,
                proposer,
                isLeader::get,
                new TestClock(System::nanoTime, now::get));
    }

    @Test
    void reportsIndexLagAndLastError() {
        Instant elected = now.get();
        var secret = new AtomicReference<Supplier<String>>(() -> "");
        try (var replicator = standaloneReplicator(() -> secret.get().get())) {
            await().until(() -> replicator.status().lastError().equals(elected));
            now.set(elected.plusSeconds(10));
            AclReplication failing = replicator.status();
            assertThat(failing.lastErrorMessage()).isEqualTo("acl.tokens.replication is not set");
            assertThat(failing.lastSuccess()).isEqualTo(AclReplication.NEVER);
            assertThat(failing.secondsAgo()).isEqualTo(10);
            assertThat(failing.replicatedIndex()).isZero();

            createPolicy(primary, ROOT, "app", RULES);
            long index = primary.state().index(TokenResolver.SCOPE);
            secret.set(() -> ROOT);
            await().until(() -> replicator.status().replicatedIndex() >= index);
            AclReplication recovered = replicator.status();
            assertThat(recovered.lastErrorMessage()).isEmpty();
            assertThat(recovered.lastError()).isAfterOrEqualTo(elected);
            assertThat(recovered.lastSuccess()).isEqualTo(now.get());
            assertThat(recovered.secondsAgo()).isZero();

            secret.set(() -> {
                throw new IllegalStateException("bug");
            });
            createPolicy(primary, ROOT, "wakeup", RULES);
            await().until(() -> replicator.status().lastErrorMessage().endsWith("Exception: bug"));
            now.set(elected.plusSeconds(15));
            assertThat(replicator.status().secondsAgo()).isEqualTo(5);

            isLeader.set(false);
            assertThat(replicator.status().lastSuccess()).isEqualTo(AclReplication.NEVER);
            assertThat(replicator.status().secondsAgo()).isZero();
        }
    }

    @Test
    void reportsPauseUntilRebuiltPrimaryIsAccepted(@TempDir Path emptyDir) {
        createPolicy(primary, ROOT, "app", RULES);
        String secret =
                createToken(primary, ROOT, "app", false).path("SecretID").asString();
        startReplication();
        await().until(() -> mayRead(secret));

        link.cut = true;
        primary.close();
        await().until(() -> !status("").lastErrorMessage().isEmpty());
        primary = server(emptyDir, ROOT);
        link.cut = false;
        await().until(() -> status("").lastErrorMessage().startsWith("replication is paused"));
        assertThat(status("").lastErrorMessage()).endsWith("registry acl replication -accept -datacenter=dc1");
        assertThat(mayRead(secret)).isTrue();

        assertThatThrownBy(() -> write(secondary, secret, "PUT /v1/acl/replication", "", ""))
                .hasMessageStartingWith("Permission denied");
        write(secondary, ROOT, "PUT /v1/acl/replication", "", "");
        await().until(() -> status("").lastErrorMessage().isEmpty());
        assertThat(mayRead(secret)).isFalse();
    }

    @Test
    void delaysFailureReportAgainAfterReelection() {
        var secret = new AtomicReference<>(ROOT);
        try (var replicator = standaloneReplicator(secret::get)) {
            await().until(() -> replicator.status().lastSuccess().equals(now.get()));
            secret.set("");
            // Create a policy to wake the blocking query. The replicator then notices that its token is missing.
            createPolicy(primary, ROOT, "app", RULES);
            await().until(() -> !replicator.status().lastErrorMessage().isEmpty());

            isLeader.set(false);
            now.set(now.get().plusSeconds(3_600));
            assertThat(replicator.findings()).isEmpty();
            await().until(() -> replicator.status().lastErrorMessage().isEmpty());

            isLeader.set(true);
            await().until(() -> !replicator.status().lastErrorMessage().isEmpty());
            assertThat(replicator.findings()).isEmpty();
            now.set(now.get().plusSeconds(60));
            assertThat(replicator.findings()).hasSize(1);
        }
    }

    /**
     * Permissions must not change while the primary datacenter is unreachable. Consul behaves differently: it grants
     * all permissions to the first request during the outage, regardless of that request's token.
     */
    @Test
    void resolvesTokensLocallyWhilePrimaryIsUnreachable() {
        createPolicy(primary, ROOT, "app", RULES);
        JsonNode known = createToken(primary, ROOT, "app", false);
        startReplication();
        await().until(() -> mayRead(known.path("SecretID").asString()));
        link.cut = true;

        assertThat(mayRead("made up")).isFalse();
        assertThat(mayRead(known.path("SecretID").asString())).isTrue();
        assertThatThrownBy(() -> createToken(secondary, ROOT, "app", false))
                .hasMessage("failed to forward ACL write to primary datacenter dc0: cut");
        JsonNode local = createToken(secondary, ROOT, "app", true);
        assertThat(mayRead(local.path("SecretID").asString())).isTrue();
        deleteToken(secondary, local);
        assertThat(mayRead(local.path("SecretID").asString())).isFalse();
    }

    @Test
    void keepsConflictingLocalObjectsUntilDeleted() throws Exception {
        secondary.close();
        secondary = server(dataDir, "own");
        String localPolicyId = createPolicy(secondary, "own", "app", "");
        createPolicy(secondary, "own", "other", RULES);
        JsonNode localToken = createToken(secondary, "own", "other", false);
        createPolicy(primary, ROOT, "app", RULES);
        JsonNode token = createToken(primary, ROOT, "app", false);
        String secret = token.path("SecretID").asString();
        startReplication();

        await().until(() -> status("own").conflicts().size() == 2);
        assertThat(status("").conflicts()).containsExactly("some objects; listing them requires acl:read");
        assertThat(status("own").conflicts())
                .containsExactly(
                        "policy \"app\": its name, ID or secret conflicts with a local object",
                        "token %s \"app\": one of its policies or roles was not replicated"
                                .formatted(token.path("AccessorID").asString()));
        assertThat(mayRead(localToken.path("SecretID").asString())).isTrue();
        assertThat(mayRead(secret)).isFalse();

        // A local token advances the primary's index, but leaves nothing to replicate.
        long index = createToken(primary, ROOT, "app", true).path("ModifyIndex").asLong();
        await().until(() -> status("").replicatedIndex() >= index);
        assertThat(status("own").conflicts()).hasSize(2);

        write(secondary, "own", "DELETE /v1/acl/policy/", localPolicyId, "");
        createPolicy(primary, ROOT, "news", "");
        await().until(() -> mayRead(secret));
        await().until(() -> status("").conflicts().isEmpty());
        assertThat(mayRead(localToken.path("SecretID").asString())).isTrue();
    }

    @Test
    void keepsReplicatingAfterBootstrapResetAndUpdateOfAnonymousToken() throws Exception {
        createPolicy(primary, ROOT, "app", RULES);
        JsonNode token = createToken(primary, ROOT, "app", false);
        String secret = token.path("SecretID").asString();
        startReplication();
        await().until(() -> mayRead(secret));

        String rejection = "";
        Path reset = primaryDir.resolve("acl-bootstrap-reset");
        try {
            primary.write("PUT /v1/acl/bootstrap", "", Map.of());
        } catch (ApiException e) {
            rejection = e.text();
        }
        Files.writeString(reset, rejection.replaceAll("\\D", ""));
        primary.write("PUT /v1/acl/bootstrap", "", Map.of());
        write(primary, ROOT, "PUT /v1/acl/token/", Authorizer.ANONYMOUS, Map.of("Description", "x"));
        deleteToken(primary, token);
        await().until(() -> !mayRead(secret));
    }

    /** A recovered primary can reach the index that a secondary knows with different writes. */
    @Test
    void sendsAllObjectsWhenContentDiffersAtSameIndex() {
        State base = primary.state();
        List<State> histories = Stream.of("lost", "new")
                .map(name -> new AclOp.PutPolicy(AclPolicy.of(UUID.randomUUID().toString(), name, "", RULES), true))
                .map(op -> Fsm.after(base, base.index() + 1, 0, op))
                .toList();
        String known = AclReplicationPayload.of(histories.getFirst(), "", Instant.now())
                .digest();

        assertThat(AclReplicationPayload.of(histories.getFirst(), known, Instant.now())
                        .complete())
                .isFalse();
        assertThat(AclReplicationPayload.of(histories.getLast(), known, Instant.now())
                        .policies())
                .extracting(AclPolicy::name)
                .containsExactly("new");
    }
}
