package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.agent.SingleServer;
import registry.api.ApiException;
import registry.common.acl.DefaultPolicy;
import registry.server.config.AclConfig;

/** Verifies which tokens exempt a request from the DNS rebinding guard. */
class HostExemptionTest {
    private static final String HOST = "Host: consul.example.com";
    private static final String ROOT = "X-Consul-Token: root";
    private static final String NODE_ID = "cccccccc-1111-2222-3333-444444444444";
    private static final byte[] VALUE = "blue".getBytes(UTF_8);

    @ParameterizedTest
    @EnumSource
    void onlyExistingTokenExemptsRequest(DefaultPolicy policy, @TempDir Path dir) throws Exception {
        String settings = "{\"acl\": {\"enabled\": true, \"tokens\": {\"default\": \"root\"}}}";
        try (var single = new SingleServer(
                        dir,
                        NODE_ID,
                        AclConfig.enabledWith(policy)
                                .withInitialManagement("root")
                                .withTrustedMembers(true));
                var api = new TestApi(TestApi.config(settings), single.server)) {
            api.http.start();
            await().until(() -> api.send("GET", "/v1/acl/tokens").status() == 200);

            String password = "Authorization: Basic YW5uOnNlY3JldA==";
            assertThat(api.send("PUT", "/v1/kv/a", VALUE, HOST, password, ROOT).text())
                    .isEqualTo("true");
            assertThat(api.send("GET", "/v1/kv/a?raw&token=root", HOST).text()).isEqualTo("blue");
            assertThat(api.send("GET", "/v1/none", HOST, "Authorization: Bearer root")
                            .status())
                    .isEqualTo(404);
            assertThat(api.send("PUT", "/v1/kv/a", VALUE, HOST, ROOT, "Origin: http://other.example")
                            .text())
                    .contains("Cross-site");

            for (String credentials :
                    List.of(password, "X-Consul-Token:", "X-Consul-Token: invented", "X-Consul-Token: anonymous")) {
                assertHostRejected(api.send("GET", "/v1/status/leader", HOST, credentials));
                assertHostRejected(api.send("GET", "/v1/none", HOST, credentials));
                assertHostRejected(api.send("PUT", "/v1/kv/a", VALUE, HOST, credentials));
            }
        }
    }

    @Test
    void noTokenExemptsRequestWhileAclsAreDisabled() throws IOException {
        try (var api = TestApi.start()) {
            assertHostRejected(api.send("GET", "/v1/status/leader", HOST, ROOT));
        }
    }

    @Test
    void unverifiedTokenDoesNotExemptRequestWhileServersAreDown() throws IOException {
        try (var api = TestApi.start("{\"acl\": {\"enabled\": true, \"down_policy\": \"allow\"}}")) {
            api.servers.failure = ApiException.noLeader();
            assertHostRejected(api.send("GET", "/v1/agent/self", HOST, ROOT));
        }
    }

    private static void assertHostRejected(Wire.Response response) {
        assertThat(response.status()).isEqualTo(403);
        assertThat(response.text()).contains("http_config.allowed_hosts");
    }
}
