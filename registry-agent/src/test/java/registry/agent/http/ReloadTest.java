package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class ReloadTest {
    @Test
    void listsKeysThatNeedRestartInHeader() throws IOException {
        try (var api = TestApi.start()) {
            assertThat(api.send("PUT", "/v1/agent/reload").header("X-Registry-Restart-Required"))
                    .isEqualTo("ports.http,domain");
        }
    }

    @Test
    void appliesDebugAndDashboardSettings() throws IOException {
        try (var api = TestApi.start("ui = true")) {
            assertThat(api.send("GET", "/debug/pprof/heap").status()).isEqualTo(401);
            assertThat(api.send("GET", "/ui/").text()).doesNotContain("grafana.example");

            api.http.reload(TestApi.config("""
                            ui = true enable_debug = true
                            ui_config { dashboard_url_templates { service = "http://grafana.example" } }
                            """));

            assertThat(api.send("GET", "/debug/pprof/heap").status()).isEqualTo(200);
            assertThat(api.send("GET", "/ui/").text()).contains("grafana.example");
        }
    }

    @Test
    void appliesConnectionLimit() throws IOException {
        try (var api = TestApi.start();
                Wire open = api.wire()) {
            open.get("/v1/agent/version");
            assertThat(open.response().status()).isEqualTo(200);

            api.http.reload(TestApi.config("limits { http_max_conns_per_client = 1 }"));

            assertThat(api.send("GET", "/v1/agent/version").status()).isEqualTo(429);
        }
    }
}
