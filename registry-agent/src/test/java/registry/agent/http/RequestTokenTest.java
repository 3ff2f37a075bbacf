package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.token.AgentTokenType;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.ResolvedToken;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.RequestLimits;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;

/** Tests which token a request uses, and for how long. */
class RequestTokenTest {
    private static final String RECOVERY = "recovery-é€";
    private static final String ACLS = """
            {"acl": {"enabled": true, "tokens": {"agent_recovery": "%s"}}}
            """.formatted(RECOVERY);
    private static final String LONG_TOKEN = "x".repeat(RequestLimits.MAX_TOKEN_LENGTH);

    private final VirtualClock clock = new VirtualClock();
    private final List<ServerRequest> writes = new CopyOnWriteArrayList<>();

    /** Each permit ends one blocking query for a token. */
    private final Semaphore refreshes = new Semaphore(0);

    private volatile Set<String> validTokens = Set.of("valid", LONG_TOKEN);
    private volatile DefaultPolicy defaultPolicy = DefaultPolicy.ALLOW;
    private volatile boolean isOutage;

    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = new TestApi(TestApi.config(ACLS), this::respond, clock);
        api.http.start();
    }

    private ApiResponse respond(ServerRequest request) throws InterruptedException {
        if (isOutage) {
            throw ApiException.noLeader();
        }
        if (request.route() != AclEndpoint.GRANT) {
            writes.add(request);
            return ApiResponse.json(Json.write(true));
        }
        if (request.minIndex() > 0) {
            refreshes.acquire();
        }
        if (!validTokens.contains(request.token())) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, ErrorTexts.ACL_NOT_FOUND);
        }
        return ApiResponse.json(Json.write(new ResolvedToken("a", List.of(), defaultPolicy, "")))
                .withIndex(1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void recoveryTokenSetsAgentTokenWithOrWithoutServers(boolean outage) throws IOException {
        isOutage = outage;
        byte[] body = "{\"Token\": \"new\"}".getBytes(UTF_8);
        String path = "/v1/agent/token/agent?token=";

        assertThat(api.send("PUT", path + "other", body).status()).isEqualTo(outage ? 500 : 403);
        assertThat(api.tokens.secret(AgentTokenType.AGENT)).isEmpty();

        assertThat(api.send("PUT", path + "recovery-%C3%A9%E2%82%AC", body).status())
                .isEqualTo(200);
        assertThat(api.tokens.secret(AgentTokenType.AGENT)).contains("new");
    }

    @ParameterizedTest
    @ValueSource(strings = {"X-Consul-Token: ", "Authorization: Bearer "})
    void tokenInHeaderIsUtf8(String header) throws IOException {
        assertThat(api.send("GET", "/v1/agent/self", header + RECOVERY).status())
                .isEqualTo(200);
    }

    @Test
    void registrationStoresTheTruncatedTokenThatAuthorizedIt() throws IOException {
        byte[] service = "{\"Name\": \"web\"}".getBytes(UTF_8);

        api.send("PUT", "/v1/agent/service/register", service, "Authorization: Bearer " + LONG_TOKEN + "yyy");

        assertThat(writes).extracting(ServerRequest::token).contains(LONG_TOKEN).isSubsetOf("", LONG_TOKEN);
    }

    @Test
    void oversizedTokenInRegistrationIsTruncated() throws IOException {
        byte[] service = Json.write(Map.of("Name", "web", "Token", LONG_TOKEN + "yyy"));

        api.send("PUT", "/v1/agent/service/register?token=valid", service);

        assertThat(writes).extracting(ServerRequest::token).contains(LONG_TOKEN).isSubsetOf("", LONG_TOKEN);
    }

    @Test
    void oversizedTokenOfAliasCheckIsTruncated() throws IOException {
        byte[] check = Json.write(Map.of("Name", "alias", "AliasNode", "other", "Token", LONG_TOKEN + "yyy"));

        api.send("PUT", "/v1/agent/check/register?token=valid", check);

        await().untilAsserted(() ->
                assertThat(writes).extracting(ServerRequest::token).contains(LONG_TOKEN));
    }

    @ParameterizedTest
    @CsvSource({"ALLOW, 200", "DENY, 403"})
    void settingAgentTokenNeedsPermissionBeforeAgentHasNoticedAcls(DefaultPolicy policy, int status)
            throws IOException {
        defaultPolicy = policy;
        byte[] body = Json.write(Map.of("Token", "new"));
        try (var unaware = new TestApi(TestApi.config("{}"), this::respond)) {
            unaware.http.start();

            assertThat(unaware.send("PUT", "/v1/agent/token/agent_recovery?token=valid", body)
                            .status())
                    .isEqualTo(status);
            assertThat(unaware.tokens.secret(AgentTokenType.AGENT_RECOVERY).isPresent())
                    .isEqualTo(status == 200);
        }
    }

    @Test
    void largeLoginIgnoresUnknownToken() throws IOException {
        byte[] body = new byte[8 << 10];

        assertThat(api.send("POST", "/v1/acl/login?token=deleted", body).status())
                .isEqualTo(200);
        assertThat(api.send("PUT", "/v1/kv/a?token=deleted", body).status()).isEqualTo(403);
    }

    @Test
    void largeWriteToAnotherDatacenterMayUseTokenThatIsUnknownHere() throws IOException {
        byte[] body = Json.write(Map.of("Datacenter", "dc2", "Node", "x".repeat(8 << 10)));

        for (String path : List.of("/v1/kv/a?dc=dc2&token=remote", "/v1/catalog/register?token=remote")) {
            assertThat(api.send("PUT", path, body).status()).as(path).isEqualTo(200);
        }
        assertThat(writes)
                .filteredOn(write -> write.token().equals("remote"))
                .extracting(ServerRequest::datacenter)
                .containsExactly("dc2", "dc2");
        for (String path : List.of("/v1/kv/a?dc=dc1&token=remote", "/v1/agent/service/register?dc=dc2&token=remote")) {
            assertThat(api.send("PUT", path, body).status()).as(path).isEqualTo(403);
        }
    }

    @Test
    void quietMonitorKeepsItsTokenUntilItIsDeleted() throws IOException {
        try (Wire wire = api.wire()) {
            wire.get("/v1/agent/monitor?token=valid");
            wire.readHeaders();
            idleForAnHour();

            isOutage = true;
            api.taps.forEach(tap -> tap.accept("no servers\n"));
            assertThat(new String(wire.chunk(), UTF_8)).isEqualTo("no servers\n");

            isOutage = false;
            validTokens = Set.of();
            refreshes.release();
            await().until(() -> api.send("GET", "/v1/agent/self?token=valid").status() == 403);
            api.taps.forEach(tap -> tap.accept("secret\n"));
            assertThat(wire.chunk()).isEmpty();
        }
    }

    @Test
    void blockingQueryKeepsItsToken() throws IOException {
        try (Wire wire = api.wire()) {
            wire.get("/v1/event/list?index=1&token=valid");
            idleForAnHour();

            isOutage = true;
            api.send("PUT", "/v1/event/fire/deploy?token=valid");
            assertThat(wire.response("GET").text()).contains("deploy");
        }
    }

    /** Lets the refresh of the only cached token end after a long time, and waits for its next refresh. */
    private void idleForAnHour() {
        await().until(refreshes::hasQueuedThreads);
        clock.advance(Duration.ofHours(1));
        refreshes.release();
        await().until(() -> refreshes.availablePermits() == 0 && refreshes.hasQueuedThreads());
    }
}
