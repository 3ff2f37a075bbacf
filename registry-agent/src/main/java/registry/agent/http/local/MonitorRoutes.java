package registry.agent.http.local;

import java.io.Closeable;
import java.util.List;
import java.util.Locale;
import registry.agent.http.route.LiveContent;
import registry.agent.http.route.Need;
import registry.agent.http.route.Request;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.server.acl.policy.Resource;
import registry.rpc.Answer;
import registry.rpc.Trait;

/**
 * {@code /v1/agent/monitor}: the agent's log as it is written. Source: Consul 1.9.8.
 *
 * @param node the name of this agent's node
 */
record MonitorRoutes(AgentControl control, String node) {
    private static final Need NEED = Need.read(Resource.AGENT);
    private static final List<String> LEVELS =
            List.of("TRACE", "DEBUG", "INFO", "WARN", "ERR", "ERROR");

    void addTo(RouteTable.Builder table) {
        table.with(NEED).add("GET", "/v1/agent/monitor", this::monitor, Trait.WAITS);
    }

    private Answer monitor(Request request) {
        String level = request.query().first("loglevel");
        if (!level.isEmpty() && !LEVELS.contains(level.toUpperCase(Locale.ROOT))) {
            throw ApiException.badRequest("Bad request: Unknown log level: " + level);
        }
        boolean json = request.query().has("logjson");
        LiveContent log =
                out -> {
                    var lines = new LogLines(json);
                    try (Closeable _ =
                            control.tapLog(level.isEmpty() ? "info" : level, json, lines::add)) {
                        // Before any line: the client is to know that it is heard.
                        out.flush();
                        while (true) {
                            byte[] next = lines.take();
                            if (!mayRead(request)) {
                                return;
                            }
                            out.write(next);
                        }
                    } catch (InterruptedException e) {
                        // The end of the answer.
                    }
                };
        return Answer.empty(200).withContentType(Answer.TEXT).withContent(log);
    }

    /** The token may have lost its right meanwhile. */
    private boolean mayRead(Request request) {
        try {
            NEED.check(request, node);
            return true;
        } catch (ApiException e) {
            return false;
        }
    }
}
