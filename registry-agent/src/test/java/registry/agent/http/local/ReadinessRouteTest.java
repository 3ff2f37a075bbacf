package registry.agent.http.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.rpc.ApiResponse;
import registry.rpc.Freshness;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

class ReadinessRouteTest {
    private record KnownServers(Optional<String> leaderAddress, List<String> peers, Freshness freshness)
            implements ServerClient {
        @Override
        public ApiResponse call(ServerRequest request) {
            throw new AssertionError("a probe must not wait for a server");
        }
    }

    @ParameterizedTest
    @CsvSource({
        "b:8300, a:8300, CURRENT, 200, Ready",
        "b:8300, , CURRENT, 503, No cluster leader",
        "b:8300, a:8300, NOT_CAUGHT_UP, 503, Server has not caught up with the leader",
        "b:8300, a:8300, LAGGING, 503, Server has not caught up with the leader",
        "learner:8300, a:8300, CURRENT, 503, Server is not a voter",
        ", a:8300, CURRENT, 200, Ready",
        ", , CURRENT, 503, No cluster leader"
    })
    void serverMustBeCurrentVoterAndEveryAgentMustKnowLeader(
            String rpcAddress, String leader, Freshness freshness, int status, String body) {
        var servers = new KnownServers(Optional.ofNullable(leader), List.of("a:8300", "b:8300"), freshness);

        ApiResponse response = new ReadinessRoute(servers, Optional.ofNullable(rpcAddress), Optional::empty).check();

        assertThat(response.status()).isEqualTo(status);
        assertThat(new String(response.body(), UTF_8)).isEqualTo(body);
    }

    @ParameterizedTest
    @CsvSource({", 503, 'Node is not registered: reserved'", "b:8300, 200, Ready"})
    void reservedNameAffectsOnlyClientAgent(String rpcAddress, int status, String body) {
        var servers = new KnownServers(Optional.of("a:8300"), List.of("a:8300", "b:8300"), Freshness.CURRENT);

        ApiResponse response =
                new ReadinessRoute(servers, Optional.ofNullable(rpcAddress), () -> Optional.of("reserved")).check();

        assertThat(response.status()).isEqualTo(status);
        assertThat(new String(response.body(), UTF_8)).isEqualTo(body);
    }
}
