package registry.agent.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.testsupport.Waits.awaitWakeUp;

import java.net.InetAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.AnyDatacenter;
import registry.api.ApiException;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.health.HealthEndpoint;

class AgentCacheTest {
    private static final ServerRequest WEB = ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "web");

    private final Site site = new Site();
    private final VirtualClock clock = new VirtualClock();
    private final AgentCache cache = new AgentCache(clock);
    private InetAddress client;

    private ApiResponse read(ServerRequest request) {
        ApiResponse cached = cache.find(request);
        if (cached != null) {
            return cached;
        }
        try {
            ApiResponse reply = site.call(request);
            cache.put(client, site, request, reply);
            return reply;
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private String text() {
        return new String(read(WEB).body(), UTF_8);
    }

    @Test
    void refreshesEntryAndServesItWhileServersAreUnreachable() {
        site.set("[a]");
        ApiResponse first = read(WEB);
        var blocked = CompletableFuture.supplyAsync(() -> read(WEB.waiting(first.index(), Duration.ofMinutes(1))));
        site.set("[b]");
        assertThat(blocked.join().body()).asString(UTF_8).isEqualTo("[b]");

        site.setUnreachable(true);
        site.set("[c]");
        awaitWakeUp().until(() -> !read(WEB).queryMeta().leader());
        assertThat(read(WEB).queryMeta().filtered()).isTrue();
        assertThat(text()).isEqualTo("[b]");
        clock.advance(Duration.ofMillis(1));
        assertThat(read(WEB).lastContactMillis()).isEqualTo(1);
        assertThatThrownBy(() -> read(WEB.withToken("other"))).hasMessage("away");

        site.setUnreachable(false);
        advanceUntil(() -> text().equals("[c]"));
        assertThat(read(WEB).queryMeta().leader()).isTrue();
    }

    @Test
    void ageIncludesAgeAtServerAndTimeInCache() throws InterruptedException {
        ApiResponse first = site.call(WEB);
        cache.put(client, site, WEB, first.with(new ApiResponse.QueryMeta(false, first.index(), true, 60_000)));
        clock.advance(Duration.ofMillis(1));
        assertThat(read(WEB).lastContactMillis()).isEqualTo(60_001);

        cache.put(client, site, WEB, site.call(WEB));

        assertThat(read(WEB).lastContactMillis()).isLessThan(60_000);
    }

    /** The index of a whole table advances without ending the query that refreshes the entry. */
    @Test
    void queryWithHigherIndexThanEntryBlocksUntilResultChanges() {
        long index = read(WEB).index();
        awaitWakeUp().until(() -> site.pendingCount() == 1);
        site.advanceIndex();

        CompletableFuture<ApiResponse> blocked = block(WEB, index + 1);
        site.set("[a]");

        assertThat(blocked.join().body()).asString(UTF_8).isEqualTo("[a]");
    }

    @Test
    void adoptsHigherIndexOfReadThatBypassedCache() throws InterruptedException {
        long index = read(WEB).index();
        awaitWakeUp().until(() -> site.pendingCount() == 1);
        site.advanceIndex();

        cache.put(client, site, WEB, site.call(WEB));

        assertThat(read(WEB).index()).isEqualTo(index + 1);
    }

    /** Otherwise, each query with the lower index would return immediately. */
    @Test
    void evictsEntryWhenReadThatBypassedCacheHasLowerIndex() {
        ApiResponse first = read(WEB);

        cache.put(client, site, WEB, first.withIndex(first.index() - 1));

        assertThat(cache.find(WEB)).isNull();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, -1})
    void queryEndsWhenPermissionsChangeBodyWithoutHigherIndex(int indexChange) {
        long index = read(WEB).index();
        awaitWakeUp().until(() -> site.pendingCount() == 1);
        CompletableFuture<ApiResponse> blocked = block(WEB, index);

        site.changePermissions("[a]", index + indexChange);

        awaitWakeUp().until(blocked::isDone);
        assertThat(blocked.join().body()).asString(UTF_8).isEqualTo("[a]");
    }

    @Test
    void queryForAnyDatacenterReturnsForLowerIndexOfAnotherDatacenter() {
        ServerRequest any = WEB.in(AnyDatacenter.NAME);
        long index = read(any).index();

        assertThat(block(any, index + 1)).isDone();
    }

    /** Starts a blocking query, and returns when it has ended or waits in the cache. */
    private CompletableFuture<ApiResponse> block(ServerRequest request, long index) {
        var result = new CompletableFuture<ApiResponse>();
        ServerRequest query = request.waiting(index, Duration.ofMinutes(5));
        Thread thread = Thread.ofVirtual().start(() -> result.complete(read(query)));
        awaitWakeUp().until(() -> result.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
        return result;
    }

    @Test
    void doesNotCacheLargeRequests() {
        ServerRequest large =
                ServerRequest.of(WEB.route(), Credential.NONE, "web", Map.of("tag", List.of("x".repeat(100_000))));
        read(large);
        read(WEB);
        assertThat(cache.find(large)).isNull();
        assertThat(cache.find(WEB)).isNotNull();
    }

    /** Verifies that one client cannot evict the entries of all other clients. */
    @Test
    void evictsLeastRecentlyUsedEntryOfLargestClient() {
        client = InetAddress.ofLiteral("10.0.0.1");
        read(WEB);
        client = InetAddress.ofLiteral("10.0.0.2");
        ServerRequest first = ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "n0");
        read(first);
        ServerRequest second = ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "n1");
        for (int n = 1; n < 300; n++) {
            read(ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "n" + n));
            assertThat(cache.find(first)).isNotNull();
        }
        assertThat(cache.find(WEB)).isNotNull();
        awaitWakeUp().until(() -> cache.find(second) == null);
    }

    @Test
    void expiresEntryWithItsToken() {
        ServerRequest withShortLivedToken = WEB.withToken("short");
        Instant expiration = clock.now().plusSeconds(2);
        site.grant = "{\"ExpirationTime\": \"%s\"}".formatted(expiration);
        read(withShortLivedToken);
        awaitWakeUp().until(() -> site.pendingCount() == 1);
        site.setUnreachable(true);
        clock.advance(Duration.ofSeconds(2));
        assertThat(cache.find(withShortLivedToken)).isNotNull();
        clock.advance(Duration.ofMillis(1));
        assertThat(cache.find(withShortLivedToken)).isNull();
        assertThatThrownBy(() -> read(withShortLivedToken)).hasMessage("away");
    }

    @ParameterizedTest
    @EnumSource(names = {"UNREACHABLE", "REFUSED"})
    void retriesFailedTokenLookup(ApiException.Kind failure) throws InterruptedException {
        site.failure = failure;
        ServerRequest withExpiredToken = WEB.withToken("expired");
        site.grant = "{\"ExpirationTime\": \"2020-01-01T00:00:00Z\"}";
        ApiResponse response = site.call(withExpiredToken);
        site.setUnreachable(true);
        cache.put(client, site, withExpiredToken, response);
        awaitWakeUp().until(() -> !read(withExpiredToken).queryMeta().leader());

        site.setUnreachable(false);

        advanceUntil(() -> cache.find(withExpiredToken) == null);
    }

    /** Lets the refresh thread's retry delays elapse until the condition holds. */
    private void advanceUntil(Callable<Boolean> condition) {
        awaitWakeUp().until(() -> {
            clock.advance(Duration.ofSeconds(1));
            return condition.call();
        });
    }
}
