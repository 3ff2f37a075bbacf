package registry.agent.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;
import registry.server.kv.KvEndpoint;

class DatacenterFailoverClientTest {
    private static final String NONE = "[]";
    private static final ServerRequest PASSING =
            ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "web", Map.of("passing", List.of("")));

    private final Site local = new Site();
    private final Site near = new Site();
    private final Site far = new Site();
    private final ServerClient any;

    DatacenterFailoverClientTest() {
        local.others.put("near", near);
        local.others.put("far", far);
        any = new DatacenterFailoverClient(local).in("any");
    }

    private ApiResponse read(ServerRequest request) throws InterruptedException {
        return any.call(request);
    }

    private static String text(ApiResponse reply) {
        return new String(reply.body(), UTF_8);
    }

    @Test
    void failsOverToNearestDatacenterWithPassingInstance() throws InterruptedException {
        far.instances = "[far]";
        assertThat(text(read(PASSING))).isEqualTo("[far]");
        near.instances = "[near]";
        assertThat(text(read(PASSING))).isEqualTo("[near]");
        local.instances = "[own]";
        assertThat(text(read(PASSING))).isEqualTo("[own]");
    }

    /** A failover must change the index, because clients assume that an unchanged index means an unchanged response. */
    @Test
    void changesIndexOnFailover() throws InterruptedException {
        near.instances = "[near]";
        long before = read(PASSING).index();
        near.instances = NONE;
        far.instances = "[far]";
        assertThat(read(PASSING).index()).isNotEqualTo(before);
    }

    @Test
    void wakesBlockingQueryWhenLocalDatacenterRecovers() throws Exception {
        near.instances = "[near]";
        ServerRequest next = PASSING.waiting(read(PASSING).index(), Duration.ofMinutes(1));
        Future<ApiResponse> blocked = HeldReads.startRead(any, next);
        await().until(() -> near.pendingCount() == 1 && local.pendingCount() == 1);
        local.set("[own]");
        assertThat(text(blocked.get())).isEqualTo("[own]");
        assertThat(near.pendingCount()).isZero();
    }

    @Test
    void wakesBlockingQueryWhenLastInstanceIsRemoved() throws Exception {
        local.instances = "[own]";
        far.instances = "[far]";
        ServerRequest next = PASSING.waiting(read(PASSING).index(), Duration.ofMinutes(1));
        Future<ApiResponse> blocked = HeldReads.startRead(any, next);
        await().until(() -> local.pendingCount() == 1);
        local.set(NONE);
        assertThat(text(blocked.get())).isEqualTo("[far]");
        assertThat(local.pendingCount()).isZero();
    }

    @Test
    void wakesBlockingCatalogQueryWhenLastInstanceFails() throws Exception {
        local.instances = "[own]";
        far.instances = "[far]";
        ServerRequest catalog = ServerRequest.of(CatalogEndpoint.SERVICE, Credential.NONE, "web");
        ServerRequest next = catalog.waiting(read(catalog).index(), Duration.ofMinutes(1));
        Future<ApiResponse> blocked = HeldReads.startRead(any, next);
        await().until(() -> local.pendingCount() == 1);
        local.setHealth(NONE);
        await().until(blocked::isDone);
        assertThat(text(blocked.get())).isEqualTo("[far]");
    }

    @Test
    void failsInsteadOfReturningEmptyWhenDatacenterIsUnreachable() throws InterruptedException {
        assertThat(text(read(PASSING))).isEqualTo(NONE);
        near.unreachable = true;
        assertThatThrownBy(() -> read(PASSING)).hasMessage("away");
        far.instances = "[far]";
        assertThat(text(read(PASSING))).isEqualTo("[far]");
    }

    /** DNS reads all instances, and omits the critical ones itself. */
    @Test
    void failsInsteadOfReturningCriticalInstancesWhenDatacenterIsUnreachable() throws InterruptedException {
        ServerRequest all = ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "web");
        String instance = "[{\"Checks\":[{\"Status\":\"passing\"},{\"Status\":\"%s\"}]}]";
        local.unfiltered = instance.formatted("critical");
        assertThat(text(read(all))).isEqualTo(local.unfiltered);
        near.unreachable = true;
        assertThatThrownBy(() -> read(all)).hasMessage("away");
        local.unfiltered = instance.formatted("warning");
        assertThat(text(read(all))).isEqualTo(local.unfiltered);
    }

    @Test
    void ignoresHeaderNamedStatusInCheckDefinition() throws InterruptedException {
        near.unreachable = true;
        local.unfiltered = """
                [{"Checks": [{"Definition": {"Header": {"Status": ["critical"]}}, "Status": "passing"}]}]""";
        assertThat(text(read(ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "web"))))
                .isEqualTo(local.unfiltered);
    }

    @Test
    void rejectsWritesToAnyDatacenter() {
        var write = ServerRequest.of(KvEndpoint.PUT, Credential.NONE, "a").withBody(new byte[1]);
        assertThatThrownBy(() -> any.call(write))
                .hasMessage("dc=any is only supported for reads; specify a datacenter for writes");
    }
}
