package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

class HealthSummaryRoutesTest {
    @ParameterizedTest
    @CsvSource({
        "4, , 200, healthy",
        "7, , 500, overloaded or unreachable",
        "0, no server yet, 200, healthy",
        "4, no server yet, 200, no server yet",
    })
    void waitsForSlowServerUnlessCauseIsKnown(int delaySeconds, String cause, int status, String text)
            throws IOException {
        try (var delegate = TestApi.start();
                var api = new TestApi(
                        TestApi.config("{}"),
                        new SlowServers(delegate.servers, delaySeconds, Optional.ofNullable(cause)))) {
            api.http.start();

            Wire.Response response = api.send("GET", "/v1/health/summary");

            assertThat(response.status()).isEqualTo(status);
            assertThat(response.text()).contains(text);
        }
    }

    private record SlowServers(ServerClient serverClient, int delaySeconds, Optional<String> clusterProblem)
            implements ServerClient.Forwarding {
        @Override
        public ApiResponse call(ServerRequest request) throws InterruptedException {
            return serverClient.call(request);
        }

        @Override
        public ApiResponse call(ServerRequest request, Duration timeout) {
            if (timeout.toSeconds() < delaySeconds) {
                throw new ApiException(ApiException.Kind.TIMEOUT, "timed out");
            }
            return ApiResponse.json("{\"State\":\"healthy\"}".getBytes(UTF_8));
        }
    }
}
