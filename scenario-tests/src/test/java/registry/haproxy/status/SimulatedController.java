package registry.haproxy.status;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.api.HaproxyReport;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.ErrorRateTracker;
import registry.haproxy.runtime.Slot;
import tools.jackson.databind.node.ObjectNode;

/** The real error rates and backend reports of registry-haproxy, for a simulated HAProxy. */
public final class SimulatedController {
    /** A backend in HAProxy has slots even while it has no instances. */
    private static final Slot UNUSED_SLOT = new Slot(
            1,
            99,
            "srv99",
            new Endpoint(InetAddress.getLoopbackAddress(), 1),
            Slot.FORCED_MAINTENANCE,
            0,
            1,
            0,
            0,
            false,
            0);

    private static final ControllerConfig CONFIG = ConfigReader.parse(Path.of("/simulated/in.yaml"), """
                    data_dir: data
                    services:
                      web: {bind: ":80"}
                      shop: {bind: ":81"}
                      primary: {service: db, mode: tcp, tags: [primary], bind: ":82"}
                      replica: {service: db, mode: tcp, tags: [replica], bind: ":83"}
                      orders: {mode: tcp, tags: [primary], bind: ":84"}
                    """);
    public static final String COLUMNS = "pxname,svname,stot,req_tot,hrsp_2xx,hrsp_5xx,econ,eresp";
    private static final List<HaproxyReport.Route> ROUTES =
            List.of(new HaproxyReport.Route("public", List.of(":80"), List.of(), List.of()));
    public static final HaproxyReport EMPTY_REPORT =
            Json.of(HaproxyReport.class, json -> json.put("inSync", true).put("serving", true));
    private static final Map<String, ServiceConfig> SERVICES = new HashMap<>();

    static {
        CONFIG.services().forEach(service -> SERVICES.put(service.key(), service));
        publish("public", "preview");
        publish("staging", "cart");
        publish("production", "cart");
    }

    public record Server(String name, int port, boolean isUp, boolean isDraining) {}

    public record Backend(String key, List<Server> servers, boolean isStale) {}

    private final ErrorRateTracker errorRates = new ErrorRateTracker();

    private static void publish(String rule, String name) {
        ObjectNode json = Json.mapper().valueToTree(SERVICES.get("web"));
        json.put("Key", rule + ":" + name).put("Service", name);
        SERVICES.put(rule + ":" + name, Json.mapper().convertValue(json, ServiceConfig.class));
    }

    /** Returns the report, given rows of {@link #COLUMNS}. */
    public HaproxyReport report(List<Backend> backends, String counters, Clock clock) {
        Map<String, List<Slot>> slots = new HashMap<>();
        List<View> views = new ArrayList<>();
        for (Backend backend : backends) {
            List<DesiredServer> desired = new ArrayList<>();
            slots.put(backend.key(), new ArrayList<>(List.of(UNUSED_SLOT)));
            for (Server server : backend.servers()) {
                var endpoint = new Endpoint(InetAddress.getLoopbackAddress(), server.port());
                desired.add(new DesiredServer(endpoint, 1, server.isDraining(), server.name()));
                slots.get(backend.key())
                        .add(new Slot(
                                1,
                                desired.size(),
                                "srv" + desired.size(),
                                endpoint,
                                server.isDraining() ? Slot.FORCED_DRAIN : 0,
                                server.isUp() ? 2 : 0,
                                1,
                                0,
                                server.isUp() ? 6 : 8,
                                false,
                                0));
            }
            views.add(new View(
                    SERVICES.get(backend.key()),
                    true,
                    desired,
                    Set.of(),
                    Set.of(),
                    List.of(),
                    List.of(),
                    Set.of(),
                    null,
                    null,
                    null,
                    backend.isStale(),
                    0));
        }
        try {
            errorRates.sample(_ -> "# " + COLUMNS + "\n" + counters, clock.nanos(), clock.now());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        List<HaproxyReport.Backend> reports = new ArrayList<>();
        for (var view : views) {
            var comparison = ServerComparison.of(view, slots.get(view.service().key()));
            comparison.updateFailureWindow(errorRates);
            reports.add(StatusBoard.describe(comparison, ROUTES, false, null, errorRates));
        }
        return EMPTY_REPORT.withServices(reports);
    }
}
