package registry.haproxy.catalog;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HealthCheck;
import registry.common.task.VirtualClock;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/** Tests which instances are served while their checks have no result. */
class SilentInstanceTest {
    private final VirtualClock clock = new VirtualClock();

    @TempDir
    private Path directory;

    private DesiredState desired;
    private long index;

    @BeforeEach
    void restart() {
        desired = new DesiredState(directory.resolve("last-good.json"), clock);
    }

    /** Responses are separated by {@code >}. Each served instance is given as its ID and weight. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            ''                  | a=passing b=passing > a=silent b=passing              | a7 b7
            ''                  | a=passing b=critical > a=silent b=silent              | a7
            ''                  | a=passing > a=silent > a=silent b=passing             | a7 b7
            ''                  | a=passing > a=silent > a=critical                     | ''
            ''                  | a=passing > a=critical > a=silent                     | ''
            ''                  | a=passing > a=silent+critical > a=silent              | ''
            ''                  | a=silent                                              | ''
            health: warning     | a=warning > a=silent                                  | a2
            health: warning     | a=passing > a=silent+warning                          | a2
            ''                  | a=passing > a=silent+maintenance                      | a7 draining
            ''                  | a=maintenance > a=silent                              | a7 draining
            ''                  | a=passing b=passing > a=silent+failed b=passing       | b7
            ''                  | a=passing b=passing > a=silent+external b=passing     | b7
            ''                  | a=passing > a=failed > a=silent                       | a7 kept
            ''                  | a=passing b=passing > a=failed b=passing > a=silent b=passing | b7
            ''                  | a=warning > a=silent                                  | ''
            on_empty: keep      | a=passing b=passing > a=silent b=passing              | a7 b7
            on_empty: drop      | a=passing > a=silent                                  | ''
            single_writer: true | a=passing > a=silent b=passing                        | b1
            """)
    void silenceLeavesInstanceAsItWas(String settings, String responses, String expected) throws IOException {
        ServiceConfig service = service(settings);
        for (String response : responses.split(" > ", -1)) {
            respond(service, body(response));
        }
        assertThat(served(service)).isEqualTo(expected);
    }

    @Test
    void restartDuringSilenceKeepsOnlyTheInstancesThatHadTraffic() throws IOException {
        ServiceConfig service = service("");
        respond(service, body("a=passing b=critical"));
        respond(service, body("a=silent b=silent"));
        desired.save();

        restart();
        respond(service, body("a=silent b=silent"));

        assertThat(served(service)).isEqualTo("a7");
    }

    @Test
    void editOfSelectorsDuringSilenceKeepsOnlyTheInstancesThatHadTraffic() throws IOException {
        respond(service(""), body("a=passing b=critical"));

        ServiceConfig edited = service("tags: [blue]");
        respond(edited, body("a=silent b=silent"));

        assertThat(served(edited)).isEqualTo("a7");
    }

    @Test
    void silentInstanceKeepsItsTrafficOnAnotherPort() throws IOException {
        ServiceConfig service = service("");
        respond(service, body("a=passing"));

        respond(service, body("a=silent").replace(":97", ":80"));

        assertThat(served(service)).isEqualTo("a7");
    }

    private static ServiceConfig service(String settings) {
        String text = "services: {web: {bind: ':80', " + settings + "}}";
        return ConfigReader.parse(Path.of("/in.yaml"), text).services().getFirst();
    }

    private void respond(ServiceConfig service, String body) throws IOException {
        HealthEntries entries = HealthEntries.parse(body.getBytes(UTF_8));
        desired.applyResponse(
                service, HealthResponse.of(entries, service, Map.of(), desired.currentInstances(service)), ++index);
    }

    private String served(ServiceConfig service) {
        DesiredState.View view = desired.view(service);
        return view.instances().stream()
                        .map(each -> each.name().substring(2) + each.weight() + (each.draining() ? " draining" : ""))
                        .collect(Collectors.joining(" "))
                + (view.stale() ? " kept" : "");
    }

    /** Returns the response for instances such as {@code a=silent+warning b=passing}. */
    static String body(String instances) {
        return Stream.of(instances.split(" ", -1))
                .map(SilentInstanceTest::entry)
                .collect(Collectors.joining(",", "[", "]"));
    }

    private static String entry(String instance) {
        String states = instance.substring(2) + (instance.matches(".*(failed|external)") ? "" : "+alive");
        String checks = Stream.of(states.split("\\+", -1))
                .map(state -> switch (state) {
                    case "alive" -> check(HealthCheck.SERF_HEALTH, "passing", "");
                    case "failed" -> check(HealthCheck.SERF_HEALTH, "critical", "");
                    case "external" -> check("other", "passing", "");
                    case "maintenance" -> check(HealthCheck.NODE_MAINTENANCE, "critical", "");
                    case "silent" -> check("new", "critical", HealthCheck.SILENT_OUTPUT);
                    default -> check("own", state, "");
                })
                .collect(Collectors.joining(","));
        char id = instance.charAt(0);
        return """
                {"Node":{"Node":"n"},"Checks":[%s],
                 "Service":{"ID":"%s","Address":"10.0.0.1","Port":%d,"Weights":{"Passing":7,"Warning":2}}}
                """.formatted(checks, id, (int) id);
    }

    private static String check(String id, String status, String output) {
        return "{\"CheckID\":\"%s\",\"Status\":\"%s\",\"Output\":\"%s\"}".formatted(id, status, output);
    }
}
