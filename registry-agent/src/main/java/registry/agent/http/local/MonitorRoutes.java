package registry.agent.http.local;

import java.io.Closeable;
import java.util.List;
import java.util.Locale;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.agent.http.route.UnboundedBody;
import registry.api.ApiException;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/**
 * The {@code /v1/agent/monitor} endpoint, which streams the agent's log. Compatible with Consul 1.9.8.
 *
 * @param node the name of this agent's node
 */
record MonitorRoutes(AgentControl control, String node) {
    private static final RequiredPermission PERMISSION = RequiredPermission.read(Resource.AGENT);
    private static final List<String> LEVELS = List.of("TRACE", "DEBUG", "INFO", "WARN", "ERR", "ERROR");

    void addTo(RouteTable.Builder table) {
        table.with(PERMISSION).add("GET", "/v1/agent/monitor", this::monitor, RouteFlag.WAITS, RouteFlag.NEVER_BLOCKS);
    }

    private ApiResponse monitor(ApiRequest request) {
        String level = request.query().first("loglevel");
        if (!level.isEmpty() && !LEVELS.contains(level.toUpperCase(Locale.ROOT))) {
            throw ApiException.badRequest("Bad request: Unknown log level: " + level);
        }
        boolean json = request.query().has("logjson");
        UnboundedBody log = out -> {
            var lines = new LogStreamBuffer(json);
            try (Closeable _ = request.retainToken();
                    Closeable _ = control.tapLog(level.isEmpty() ? "info" : level, json, lines::add)) {
                // Flush the headers immediately, so that the client knows that the subscription is active.
                out.flush();
                while (true) {
                    byte[] next = lines.take();
                    if (!mayRead(request)) {
                        return;
                    }
                    out.write(next);
                }
            } catch (InterruptedException e) {
                // The client has disconnected or the agent is shutting down. End the response normally.
            }
        };
        return ApiResponse.empty(200).withContentType(ApiResponse.TEXT).withContent(log);
    }

    /**
     * Returns whether the request's token still has permission to read the log. The permission can be revoked while the
     * stream is open.
     */
    private boolean mayRead(ApiRequest request) {
        try {
            PERMISSION.check(request, node);
            return true;
        } catch (ApiException e) {
            return false;
        }
    }
}
