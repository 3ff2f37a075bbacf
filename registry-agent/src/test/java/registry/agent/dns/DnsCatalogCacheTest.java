package registry.agent.dns;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.rpc.AgentCache;
import registry.api.ApiException;
import registry.common.task.Clock;
import registry.rpc.ServerClient;

/** Tests {@code dns_config.use_cache} against a server that becomes unreachable. */
class DnsCatalogCacheTest {
    private volatile StubCatalog catalog;
    private volatile boolean isReachable = true;
    private volatile String token = "";

    private final ServerClient servers = request -> {
        if (!isReachable) {
            throw ApiException.noLeader();
        }
        return catalog.call(request);
    };

    @Test
    void clientAgentFollowsChangesAndKeepsTheLastOneInAnOutage() {
        DnsCatalogCache cache = warmCache(false, "use_cache = true");
        register("critical");
        await().until(() -> lookUp(cache, "db").isEmpty());
        register("passing");
        await().until(() -> !lookUp(cache, "db").isEmpty());
        assertThat(lookUp(cache, "unknown")).isEmpty();

        isReachable = false;

        assertThat(lookUp(cache, "db")).hasSize(1);
        assertThatThrownBy(() -> lookUp(cache, "unknown")).isInstanceOf(ApiException.class);
        token = "other";
        assertThatThrownBy(() -> lookUp(cache, "db")).isInstanceOf(ApiException.class);
    }

    @Test
    void reverseLookupsEvictNoService() {
        DnsCatalogCache cache = warmCache(false, "use_cache = true");
        for (int i = 0; i < 300; i++) {
            var name = DnsNames.ofValid("%d.%d.1.10.in-addr.arpa.".formatted(i % 200, i / 200));
            cache.serviceAddresses(Objects.requireNonNull(DnsNames.reverse(DnsNames.labels(name))));
        }

        isReachable = false;

        assertThat(lookUp(cache, "db")).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource({
        "false, ''",
        "false, use_cache = true allow_stale = false",
        "false, use_cache = true max_stale = \"1ms\"",
        "true, use_cache = true"
    })
    void lookupFailsInAnOutageWithOtherSettings(boolean isServer, String settings) {
        DnsCatalogCache cache = warmCache(isServer, settings);

        isReachable = false;

        await().untilAsserted(
                        () -> assertThatThrownBy(() -> lookUp(cache, "db")).isInstanceOf(ApiException.class));
    }

    private DnsCatalogCache warmCache(boolean isServer, String settings) {
        var config = DnsQueryHandlerTest.config("dns_config { " + settings + " }", isServer);
        var cache = new DnsCatalogCache(servers, () -> token, config, new AgentCache(Clock.SYSTEM), true);
        register("passing");
        assertThat(lookUp(cache, "db")).hasSize(1);
        return cache;
    }

    private void register(String status) {
        catalog = new StubCatalog().node("a", "10.0.0.1", Map.of()).service("a", "db", "", 80, status);
    }

    private static List<DnsInstance> lookUp(DnsCatalogCache cache, String service) {
        return cache.instances(service, "", new DatacenterZone("dc1", "consul"));
    }
}
