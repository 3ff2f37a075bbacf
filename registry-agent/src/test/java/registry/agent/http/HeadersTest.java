package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the request headers that Javalin would interpret itself, and response headers that quote the request. */
class HeadersTest {
    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start();
    }

    @ParameterizedTest
    @ValueSource(strings = {"HEAD", "POST", "GET", "unknown"})
    void ignoresMethodOverride(String method) throws IOException {
        String header = "X-HTTP-Method-Override: " + method;
        byte[] service = "{\"Name\":\"web\"}".getBytes(UTF_8);

        assertThat(api.send("PUT", "/v1/agent/service/register", service, header)
                        .status())
                .isEqualTo(200);
        assertThat(api.local.service("web")).isPresent();
        assertThat(api.send("GET", "/v1/agent/self", header).text()).contains("\"Config\"");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {"gzip | gzip", "gzip;q=1.0 | gzip", "br, GZIP; q=0.5 | gzip", "gzip;q=0 |", "identity |"})
    void compressesResponseOfOrdinaryRouteIfClientAcceptsGzip(String accepted, String encoding) throws IOException {
        var response = api.send("GET", "/v1/agent/self?pretty", "Accept-Encoding: " + accepted);

        assertThat(response.status()).isEqualTo(200);
        assertThat(response.header("Content-Encoding")).isEqualTo(encoding);
    }

    @ParameterizedTest
    @ValueSource(strings = {"X-Site:", "X Site", "\u65e5"})
    void rejectsInvalidNameOfConfiguredHeader(String name) {
        assertThatThrownBy(() -> TestApi.config("{\"http_config\": {\"response_headers\": {\"" + name + "\": \"a\"}}}"))
                .hasMessageContaining("http_config.response_headers: invalid header name");
    }

    @Test
    void percentEncodesQueryOfRedirect() throws IOException {
        assertThat(api.send("GET", "/v1//status/leader?a=\u65e5&b=%20").header("Location"))
                .isEqualTo("/v1/status/leader?a=%E6%97%A5&b=%20");
    }
}
