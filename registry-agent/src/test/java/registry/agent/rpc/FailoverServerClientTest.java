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
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.health.HealthEndpoint;
import registry.server.kv.KvEndpoint;

class FailoverServerClientTest {
    private static final String NONE = "[]";
    private static final ServerRequest PASSING =
            ServerRequest.of(HealthEndpoint.SERVICE, "web", Map.of("passing", List.of("")));

    private final Site own = new Site();
    private final Site near = new Site();
    private final Site far = new Site();
    private final ServerClient any;

    FailoverServerClientTest() {
        own.others.put("near", near);
        own.others.put("far", far);
        any = new FailoverServerClient(own).in("any");
    }

    private ApiResponse read(ServerRequest request) throws InterruptedException {
        return any.call(request);
    }

    private static String text(ApiResponse reply) {
        return new String(reply.body(), UTF_8);
    }

    @Test
    void theNearestWithAPassingInstanceAnswersWhenTheOwnHasNone() throws InterruptedException {
        far.instances = "[far]";
        assertThat(text(read(PASSING))).isEqualTo("[far]");
        near.instances = "[near]";
        assertThat(text(read(PASSING))).isEqualTo("[near]");
        own.instances = "[own]";
        assertThat(text(read(PASSING))).isEqualTo("[own]");
    }

    /** Clients assume that an unchanged index means an unchanged response. */
    @Test
    void anotherDatacenterMeansAnotherIndex() throws InterruptedException {
        near.instances = "[near]";
        long before = read(PASSING).index();
        near.instances = NONE;
        far.instances = "[far]";
        assertThat(read(PASSING).index()).isNotEqualTo(before);
    }

    @Test
    void aBlockedReadEndsWhenTheOwnDatacenterHasAnInstanceAgain() throws Exception {
        near.instances = "[near]";
        ServerRequest next = PASSING.waiting(read(PASSING).index(), Duration.ofMinutes(1));
        Future<ApiResponse> blocked = HeldReads.begin(any, next);
        await().until(() -> near.held() == 1 && own.held() == 1);
        own.set("[own]");
        assertThat(text(blocked.get())).isEqualTo("[own]");
        assertThat(near.held()).isZero();
    }

    @Test
    void aBlockedReadEndsWhenTheLastInstanceIsGone() throws Exception {
        own.instances = "[own]";
        far.instances = "[far]";
        ServerRequest next = PASSING.waiting(read(PASSING).index(), Duration.ofMinutes(1));
        Future<ApiResponse> blocked = HeldReads.begin(any, next);
        await().until(() -> own.held() == 1);
        own.set(NONE);
        assertThat(text(blocked.get())).isEqualTo("[far]");
        assertThat(own.held()).isZero();
    }

    @Test
    void nobodyIsToldThatThereIsNoInstanceWhileADatacenterIsAway() throws InterruptedException {
        assertThat(text(read(PASSING))).isEqualTo(NONE);
        near.away = true;
        assertThatThrownBy(() -> read(PASSING)).hasMessage("away");
        far.instances = "[far]";
        assertThat(text(read(PASSING))).isEqualTo("[far]");
    }

    @Test
    void writesHaveToNameTheirDatacenter() {
        var write = ServerRequest.of(KvEndpoint.PUT, "a").withBody(new byte[1]);
        assertThatThrownBy(() -> any.call(write))
                .hasMessage("dc=any is only supported for reads; specify a datacenter for writes");
    }
}
