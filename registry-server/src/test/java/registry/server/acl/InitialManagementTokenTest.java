package registry.server.acl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static registry.testsupport.Waits.awaitWakeUp;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.identity.MembershipView;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestRoutes;
import registry.server.TestServer;
import registry.server.catalog.CatalogTable;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.snapshot.Archives;
import registry.server.snapshot.RestoreUploader;
import registry.server.state.State;
import registry.server.state.StateCodec;

@Isolated
class InitialManagementTokenTest {
    private static final Logger log = (Logger) LoggerFactory.getLogger(AclFeature.class);
    private static final String SECRET = "leaked";

    private final ListAppender<ILoggingEvent> events = new ListAppender<>();

    @TempDir
    private Path dir;

    private TestServer test;
    private int members;

    @BeforeEach
    void start() {
        events.list = new CopyOnWriteArrayList<>();
        events.start();
        log.addAppender(events);
        test = new TestServer(dir, AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement(SECRET));
    }

    @AfterEach
    void stop() {
        test.close();
        log.detachAppender(events);
    }

    @Test
    void staysDeletedUntilTheNextElectionOrRestore() throws Exception {
        runLeaderTasks();
        write("PUT /v1/acl/token", "");
        deleteToken();
        assertThat(events.list).isEmpty();
        byte[] withoutToken = Archives.of(test.state(), Fsm.TABLES);

        test.consensus.depose();
        test.consensus.elect();
        deleteToken();
        assertThat(events.list).hasSize(1);

        for (int i = 0; i < 2; i++) {
            new RestoreUploader(test.server, Credential.ServerAuthority.INSTANCE)
                    .run(new ByteArrayInputStream(withoutToken));
            deleteToken();
        }
        assertThat(events.list)
                .map(ILoggingEvent::getFormattedMessage)
                .hasSize(3)
                .allMatch(line -> line.contains("initial_management") && !line.contains(SECRET));
    }

    @Test
    void bootstrapWaitsForTheTokenAndThenNeedsTheResetFile() throws Exception {
        // The leader creates the token once per term. Emptying the state afterward makes it behave
        // like the leader of a new cluster that has not yet run its tasks.
        runLeaderTasks();
        var empty = new ByteArrayOutputStream();
        new StateCodec(Fsm.TABLES).write(State.empty(), empty);
        synchronized (test.consensus) {
            test.consensus.applier().load(new ByteArrayInputStream(empty.toByteArray()));
        }
        assertThat(rejectedBootstrap().kind()).isEqualTo(ApiException.Kind.NO_LEADER);

        test.consensus.depose();
        test.consensus.elect();
        ApiException denial =
                awaitWakeUp().until(this::rejectedBootstrap, e -> e.kind() != ApiException.Kind.NO_LEADER);
        assertThat(AclTables.bySecret(test.state(), SECRET)).isNotNull();

        deleteToken();
        assertThat(rejectedBootstrap()).hasMessage(denial.text());
        Files.writeString(dir.resolve("acl-bootstrap-reset"), denial.text().replaceAll("\\D", ""));
        assertThat(test.as(bootstrap()).put("key", "value")).isTrue();
    }

    private ApiException rejectedBootstrap() {
        return assertThrows(ApiException.class, this::bootstrap);
    }

    private String bootstrap() {
        return test.write("PUT /v1/acl/bootstrap", "", Map.of())
                .path("SecretID")
                .asString();
    }

    /** Waits for the token, deletes it, and verifies that it stays deleted. */
    private void deleteToken() throws InterruptedException {
        awaitWakeUp().until(() -> AclTables.bySecret(test.state(), SECRET) != null);
        write("DELETE /v1/acl/token/", AclTables.bySecret(test.state(), SECRET).accessorId());
        runLeaderTasks();
        assertThat(AclTables.bySecret(test.state(), SECRET)).isNull();
    }

    /** A new member wakes all tasks. Three of them include one round from start to end. */
    private void runLeaderTasks() {
        for (int i = 0; i < 3; i++) {
            members++;
            String name = "member" + members;
            test.members.put(name, "10.0.1." + members, 0, MembershipView.State.ALIVE);
            awaitWakeUp().until(() -> CatalogTable.node(test.state(), name) != null);
        }
    }

    private void write(String route, String name) throws InterruptedException {
        var request = ServerRequest.of(TestRoutes.named(route), Credential.ServerAuthority.INSTANCE, name)
                .withBody(Json.write(Map.of()));
        test.server.call(request);
    }
}
