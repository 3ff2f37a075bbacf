package registry.agent.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.net.InetAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.health.HealthEndpoint;

class AgentCacheTest {
    private static final ServerRequest WEB = ServerRequest.of(HealthEndpoint.SERVICE, "web");

    private final Site site = new Site();
    private final AgentCache kept = new AgentCache();
    private InetAddress client;

    private ApiResponse read(ServerRequest wanted) {
        ApiResponse known = kept.find(wanted);
        if (known != null) {
            return known;
        }
        try {
            ApiResponse reply = site.call(wanted);
            kept.put(client, site, wanted, reply);
            return reply;
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private String text() {
        return new String(read(WEB).body(), UTF_8);
    }

    @Test
    void anAnswerFollowsItsChangesAndStaysWhileNobodyCanBeAsked() {
        site.set("[a]");
        ApiResponse first = read(WEB);
        var blocked =
                CompletableFuture.supplyAsync(
                        () -> read(WEB.waiting(first.index(), Duration.ofMinutes(1))));
        site.set("[b]");
        assertThat(blocked.join().body()).asString(UTF_8).isEqualTo("[b]");

        site.away(true);
        site.set("[c]");
        await().until(() -> !read(WEB).known().leader());
        assertThat(read(WEB).known().filtered()).isTrue();
        assertThat(text()).isEqualTo("[b]");
        await().until(() -> read(WEB).lastContactMillis() > 0);
        assertThatThrownBy(() -> read(WEB.withToken("other"))).hasMessage("away");

        site.away(false);
        await().until(() -> text().equals("[c]"));
        assertThat(read(WEB).known().leader()).isTrue();
    }

    @Test
    void ageIncludesAgeAtServerAndTimeInCache() throws InterruptedException {
        ApiResponse first = site.call(WEB);
        kept.put(
                client,
                site,
                WEB,
                first.with(new ApiResponse.QueryMeta(false, first.index(), true, 60_000)));
        await().until(() -> read(WEB).lastContactMillis() > 60_000);

        kept.put(client, site, WEB, site.call(WEB));

        assertThat(read(WEB).lastContactMillis()).isLessThan(60_000);
    }

    @Test
    void doesNotCacheLargeRequests() {
        ServerRequest large =
                ServerRequest.of(WEB.route(), "web", Map.of("tag", List.of("x".repeat(100_000))));
        read(large);
        read(WEB);
        assertThat(kept.find(large)).isNull();
        assertThat(kept.find(WEB)).isNotNull();
    }

    /** Verifies that one client cannot evict the entries of all others. */
    @Test
    void whoAsksForMostLosesWhatWasAskedLongestAgo() {
        client = InetAddress.ofLiteral("10.0.0.1");
        read(WEB);
        client = InetAddress.ofLiteral("10.0.0.2");
        ServerRequest first = ServerRequest.of(HealthEndpoint.SERVICE, "n0");
        read(first);
        ServerRequest second = ServerRequest.of(HealthEndpoint.SERVICE, "n1");
        for (int n = 1; n < 300; n++) {
            read(ServerRequest.of(HealthEndpoint.SERVICE, "n" + n));
            assertThat(kept.find(first)).isNotNull();
        }
        assertThat(kept.find(WEB)).isNotNull();
        await().until(() -> kept.find(second) == null);
    }

    @Test
    void anAnswerEndsWithItsToken() {
        ServerRequest own = WEB.withToken("short");
        site.grant = "{\"ExpirationTime\": \"%s\"}".formatted(Instant.now().plusSeconds(2));
        read(own);
        await().until(() -> site.held() == 1);
        site.away(true);
        assertThat(read(own)).isNotNull();
        await().until(() -> kept.find(own) == null);
        assertThatThrownBy(() -> read(own)).hasMessage("away");
    }
}
