package registry.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.api.ApiException.Kind;
import registry.api.json.Json;

/** Tests retries against two fake servers with scripted failures. */
class RetryingServerClientTest {
    private static final RpcRoute WRITE = new RpcRoute.Unknown("Test.Write", RpcRoute.Kind.WRITE);
    private static final ApiResponse REPLY = ApiResponse.json(new byte[0]).withIndex(1);

    private final List<@Nullable RequestId> sent = new CopyOnWriteArrayList<>();
    private final Server first = new Server("first");
    private final Server second = new Server("second");
    private boolean requestIdsRequired = true;

    @AutoClose
    private final RetryingServerClient client = new RetryingServerClient() {
        @Override
        protected RpcTarget selectServer(boolean stale, @Nullable RpcTarget failed) {
            return failed == first ? second : first;
        }

        @Override
        protected long checkServers(boolean idle) {
            throw new UnsupportedOperationException();
        }

        @Override
        protected ApiException noServerError() {
            return ApiException.noLeader();
        }

        @Override
        protected int maxServerLeaderWaitMillis() {
            return 1_000;
        }

        @Override
        protected boolean requiresRequestIds() {
            return requestIdsRequired;
        }
    };

    private final class Server implements RpcTarget {
        final String name;
        final List<Kind> failures = new ArrayList<>();

        Server(String name) {
            this.name = name;
        }

        @Override
        public ApiResponse send(ServerRequest request, RetryState retryState) {
            if (request.isWrite()) {
                sent.add(retryState.requestId());
            }
            if (!failures.isEmpty()) {
                throw new ApiException(failures.removeFirst(), name);
            }
            return request.isWrite() ? ApiResponse.json(Json.write(name)) : REPLY;
        }
    }

    @Test
    void retriesUnknownOutcomeOnAnotherServerWithSameId() {
        first.failures.add(Kind.UNKNOWN);
        assertThat(client.write(WRITE, Credential.NONE, "x").body()).isEqualTo(Json.write("second"));
        assertThat(sent).hasSize(2).doesNotContainNull();
        assertThat(sent.get(1)).isEqualTo(sent.get(0).asRetry());
        client.write(WRITE, Credential.NONE, "y");
        assertThat(Objects.requireNonNull(sent.get(2)).number())
                .isGreaterThan(Objects.requireNonNull(sent.get(1)).number());
    }

    @Test
    void doesNotRetryUnknownOutcomeWithoutRequestId() {
        requestIdsRequired = false;
        first.failures.addAll(List.of(Kind.NO_LEADER, Kind.UNKNOWN));
        second.failures.add(Kind.UNKNOWN);
        assertThatThrownBy(() -> client.write(WRITE, Credential.NONE, "x")).hasMessage("second");
        assertThat(sent).hasSize(2).containsOnlyNulls();
    }

    @Test
    void retriesReadOnAnotherServerWhenNoLeader() throws InterruptedException {
        first.failures.add(Kind.NO_LEADER);
        ServerRequest read =
                ServerRequest.of(new RpcRoute.Unknown("Test.Read", RpcRoute.Kind.QUERY), Credential.NONE, "x");
        assertThat(client.call(read)).isEqualTo(REPLY);
        first.failures.add(Kind.REFUSED);
        assertThatThrownBy(() -> client.call(read)).hasMessage("first");
        assertThat(client.pendingCalls()).isZero();
    }
}
