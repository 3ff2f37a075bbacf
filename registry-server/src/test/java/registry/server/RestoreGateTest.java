package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.common.acl.DefaultPolicy;
import registry.common.identity.MembershipView;
import registry.rpc.Consistency;
import registry.rpc.ServerRequest;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogTable;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.members.SerfHealthReconciler;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.RestoreUploader;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;

class RestoreGateTest {
    private static final String ROOT = "5e1f0c3a-7d42-4b6e-9a10-2c8d4f6b1e77";
    private static final String WAITING = "have not imported Consul's data";

    /** The routes that work without data. A new route is rejected unless it is added here on purpose. */
    private static final String OPEN_ROUTES = "Snapshot\\.(CheckHeaps|Stage|Commit|Drop)|Status\\..*|ACL\\.Grant"
            + "|Catalog\\.(Force)?Leave|Health\\.Summary|\\w+ /v1/(operator/(raft|autopilot)/.*|acl/replication)";

    @AutoClose
    private final TestServer test = new TestServer(
                    Path.of("unused"), AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement(ROOT))
            .as(ROOT);

    private final CountDownLatch sawData = new CountDownLatch(1);

    @BeforeEach
    void awaitInitialToken() {
        await().until(() -> AclTables.isInitialized(test.state(), ROOT));
    }

    @Test
    void rejectsEveryRouteThatReadsOrWritesData() {
        test.server.awaitRestore(sawData::countDown);

        assertThat(ServerRoutes.all())
                .filteredOn(route -> !route.name().matches(OPEN_ROUTES))
                .hasSizeGreaterThan(50)
                .allSatisfy(route -> {
                    var request = ServerRequest.of(route, test.credential, "a").with(Consistency.STALE);
                    assertThat(test.server.tryQuery(request)).isNull();
                    assertThatThrownBy(() -> test.server.call(request))
                            .hasMessageContainingAll(WAITING, "snapshot restore", "start empty")
                            .isInstanceOfSatisfying(
                                    ApiException.class,
                                    e -> assertThat(e.kind() == ApiException.Kind.NO_LEADER)
                                            .isEqualTo(!route.path().equals("/v1/acl/bootstrap")));
                });
        assertThat(test.text("GET /v1/operator/raft/configuration", "")).contains("Servers");
        assertThat(test.text("Health.Summary", "", "token=unknown"))
                .contains("waiting for a restore", "snapshot restore", "start empty");
        assertThat(sawData.getCount()).isOne();
    }

    @Test
    void doesNotCallTokenOfConsulUnknown() {
        test.server.awaitRestore(sawData::countDown);

        assertThatThrownBy(() -> test.get("ACL.Grant", "", "token=of-consul"))
                .hasMessageContainingAll("No cluster leader", "initial_management");
        assertThatThrownBy(() -> restoreEmptySnapshot(test.as(""))).hasMessageContaining("Permission denied");
    }

    @Test
    void takesNoScheduledSnapshotOfEmptyCluster() {
        test.server.awaitRestore(sawData::countDown);

        assertThatThrownBy(() -> test.server.writeSnapshot(new ByteArrayOutputStream(), Duration.ZERO))
                .hasMessageContaining(WAITING);
    }

    @Test
    void opensAfterRestoreOfSnapshotWithoutData() throws IOException {
        test.server.awaitRestore(sawData::countDown);

        restoreEmptySnapshot(test);

        await().until(() -> sawData.getCount() == 0);
        await().until(() -> AclTables.isInitialized(test.state(), ROOT));
        assertThat(test.put("key", "value")).isTrue();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            PUT /v1/kv/              | a | 1
            POST /v1/query           | '' | {"Name": "q", "Service": {"Service": "web"}}
            PUT /v1/acl/token        | '' | {}
            PUT /v1/catalog/register | '' | {"Node": "external", "Address": "10.0.0.9"}
            Catalog.Register         | '' | {"Node": "a", "Address": "10.0.0.9", "Service": {"Service": "web"}, "Checks": [{"CheckID": "serfHealth"}]}
            """)
    void lateServerDoesNotStopClusterThatHoldsData(String route, String name, String body) {
        var request = ServerRequest.of(TestRoutes.named(route), test.credential, name);
        TestServer.write(test.server, request.withBody(body.getBytes(UTF_8)));

        announce(Map.of(SerfHealthReconciler.AWAITS_RESTORE, "true"));
        test.server.awaitRestore(sawData::countDown);

        assertThat(test.text("GET /v1/catalog/nodes", "")).startsWith("[");
        await().until(() -> sawData.getCount() == 0);
    }

    @Test
    void newHostWaitsUntilOtherServerStartsEmpty() {
        announce(Map.of(SerfHealthReconciler.AWAITS_RESTORE, "true"));
        assertThatThrownBy(() -> test.put("key", "value")).hasMessageContaining(WAITING);

        // After a restart, a server can be elected before it has heard any gossip.
        await().until(() -> CatalogTable.instance(test.state(), "s2", "consul") != null);
        test.members.forget("s2");
        assertThatThrownBy(() -> test.put("key", "value")).hasMessageContaining(WAITING);

        announce(Map.of());
        await().ignoreExceptions().until(() -> test.put("key", "value"));
    }

    @Test
    void ignoresServerOfOtherCluster() {
        test.consensus.setClusterId("own");
        announce(Map.of(SerfHealthReconciler.AWAITS_RESTORE, "true", MembershipView.CLUSTER_ID, "other"));

        assertThat(test.put("key", "value")).isTrue();
    }

    private void announce(Map<String, String> metadata) {
        test.members.put("s2", "10.0.0.2", 8300, MembershipView.State.ALIVE, "", metadata);
    }

    private static void restoreEmptySnapshot(TestServer server) throws IOException {
        var archive = new ByteArrayOutputStream();
        var info = new ArchiveInfo("empty", 0, 0, SnapshotArchive.VERSION, "dc1", "", "");
        SnapshotArchive.write(info, State.empty(), Fsm.TABLES, archive);
        new RestoreUploader(server.server, server.credential).run(new ByteArrayInputStream(archive.toByteArray()));
    }
}
