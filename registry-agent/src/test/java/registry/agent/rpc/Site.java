package registry.agent.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;

/** A fake datacenter with one service, whose instances the test sets. */
final class Site implements ServerClient {
    final Map<String, Site> others = new LinkedHashMap<>();
    String instances = "[]";
    String grant = "{}";
    long index = 7;
    boolean away;

    int held;

    synchronized void set(String now) {
        instances = now;
        index++;
        notifyAll();
    }

    synchronized void away(boolean now) {
        away = now;
        notifyAll();
    }

    synchronized int held() {
        return held;
    }

    @Override
    public synchronized ApiResponse call(ServerRequest request) throws InterruptedException {
        held++;
        try {
            while (!away && request.minIndex() >= index) {
                wait();
            }
            if (away) {
                throw new ApiException(ApiException.Kind.UNREACHABLE, "away");
            }
        } finally {
            held--;
        }
        String answer = request.route() == AclEndpoint.GRANT ? grant : instances;
        return ApiResponse.json(answer.getBytes(UTF_8))
                .with(new ApiResponse.QueryMeta(true, index, true, 0));
    }

    @Override
    public ServerClient in(String datacenter) {
        return Optional.ofNullable(others.get(datacenter))
                .orElseThrow(ApiException::noPathToDatacenter);
    }

    @Override
    public List<String> datacenters() {
        return List.copyOf(others.keySet());
    }
}
