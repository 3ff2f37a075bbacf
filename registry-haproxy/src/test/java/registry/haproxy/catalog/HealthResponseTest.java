package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.HealthCheck;
import registry.haproxy.StubRegistry;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Rendering;

class HealthResponseTest {

    private static ControllerConfig config(String extra) {
        return ConfigReader.parse(Path.of("/in.yaml"), "services:\n  web:\n    bind: :80\n" + extra.indent(4));
    }

    private static HealthResponse parse(String extra, String... entries) throws IOException {
        ServiceConfig web = config(extra).services().getFirst();
        String body = "[" + String.join(",", entries) + "]";
        return HealthResponse.of(
                HealthEntries.parse(body.getBytes(StandardCharsets.UTF_8)),
                web,
                Map.of(
                        "db.example",
                        HostAddresses.of(List.of(InetAddress.ofLiteral("10.0.0.7"))),
                        "any.example",
                        HostAddresses.of(List.of(InetAddress.ofLiteral("0.0.0.0")))),
                List.of());
    }

    private static String entry(String id, String address, String port, String extra) {
        return "{\"Node\":{\"Node\":\"n1\",\"Address\":\"10.0.0.9\"},\"Service\":{\"ID\":"
                + StubRegistry.json(id)
                + ",\"Address\":"
                + StubRegistry.json(address)
                + ",\"Port\":"
                + port
                + extra
                + "}";
    }

    private static String plain(String id, String address, String port) {
        return entry(id, address, port, "},\"Checks\":[]");
    }

    private static String checked(String id, String... checks) {
        var list = new StringBuilder();
        for (String check : checks) {
            String[] parts = check.split("=");
            list.append(list.isEmpty() ? "" : ",")
                    .append("{\"CheckID\":\"" + parts[0] + "\",\"Status\":\"" + parts[1] + "\"}");
        }
        return entry(id, "10.0.0.1", "80", ",\"Weights\":{\"Passing\":7,\"Warning\":2}},\"Checks\":[" + list + "]");
    }

    @Test
    void excludesOnlySelectedInstancesThatAreUnhealthyOrStandbys() throws IOException {
        String rest = ",\"Meta\":{\"color\":\"%s\"}},\"Checks\":[{\"CheckID\":\"c\",\"Status\":\"%s\"}]";
        String[] entries = {
            entry("a", "10.0.0.1", "80", rest.formatted("green", "passing")),
            entry("b", "10.0.0.2", "80", rest.formatted("green", "passing")),
            entry("failed", "10.0.0.3", "80", rest.formatted("green", "critical")),
            entry("invalid", "10.0.0.4", "0", rest.formatted("green", "passing")),
            entry("other", "10.0.0.5", "80", rest.formatted("blue", "critical"))
        };

        assertThat(parse("meta: {color: green}", entries).excluded()).containsExactly("n1/failed");
        assertThat(parse("meta: {color: green}\nsingle_writer: true", entries).excluded())
                .hasSize(2)
                .endsWith("n1/failed");
    }

    @Test
    void excludesInstanceInMaintenance() throws IOException {
        String checks = "},\"Checks\":[{\"CheckID\":\"_node_maintenance\",\"Status\":\"critical\"}]";

        HealthResponse response = parse("", entry("a", "10.0.0.1", "80", checks), plain("b", "10.0.0.2", "80"));

        assertThat(response.instances()).hasSize(2);
        assertThat(response.excluded()).containsExactly("n1/a");
    }

    @Test
    void prefersServiceAddressToNodeAddress() throws IOException {
        HealthResponse response = parse("", plain("a", "", "80"), plain("b", "::1", "81"));
        assertThat(response.instances())
                .extracting(m -> m.endpoint().toString())
                .containsExactly("10.0.0.9:80", "[0:0:0:0:0:0:0:1]:81");
        assertThat(response.skipped()).isEmpty();
    }

    /**
     * The {@code port} setting is needed when a service registers a different port than the one to proxy. For example,
     * Consul servers register their RPC port, not their HTTP port.
     */
    @Test
    void configuredPortOverridesRegisteredPort() throws IOException {
        assertThat(parse("port: 8500", plain("a", "", "8300"), plain("b", "::1", "0"))
                        .instances())
                .extracting(m -> m.endpoint().toString())
                .containsExactly("10.0.0.9:8500", "[0:0:0:0:0:0:0:1]:8500");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "10.0.0.1\nlisten x",
                "10.0.0.1 check",
                "10.0.0.1;",
                "10.0.0.1#",
                "'10.0.0.1'",
                "10.0.0",
                "10.0.0.256",
                "010.0.0.1",
                "1",
                "0x7f.1",
                "::1%eth0",
                "[::1]",
                "fe80::1%lo",
                "localhost",
                "a.b",
                "0.0.0.0",
                "::",
                "224.0.0.1",
                "ff02::1",
                "10.0.0.1\u0000",
                "１０.0.0.1",
                " 10.0.0.1",
                "unix@/tmp/x",
                "abns@x",
                "fd@3",
                "$HOME",
                "::ffff:0.0.0.0",
                ":::",
                "1::2::3"
            })
    void skipsInstanceWithInvalidAddress(String address) throws IOException {
        HealthResponse response = parse("", plain("bad", address, "80"), plain("good", "10.0.0.1", "80"));
        assertThat(response.instances()).extracting(DesiredServer::name).containsExactly("n1/good");
        assertThat(response.skipped()).extracting(SkippedInstance::name).containsExactly("n1/bad");
    }

    @ParameterizedTest
    @ValueSource(strings = {"0", "-1", "65536", "99999", "4294967376", "80.5", "\"80\"", "null", "[]", "1e3"})
    void skipsInstanceWithInvalidPort(String port) throws IOException {
        HealthResponse response = parse("", plain("bad", "10.0.0.1", port), plain("good", "10.0.0.2", "80"));
        assertThat(response.instances()).extracting(DesiredServer::name).containsExactly("n1/good");
        assertThat(response.skipped()).extracting(SkippedInstance::name).containsExactly("n1/bad");
    }

    /** The entry has the form of Consul's response, and a field that no version has yet. */
    @Test
    void readsResponseOfConsulOrNewerAgent() throws IOException {
        String entry = """
                {"Node":{"ID":"","Node":"n1","Address":"10.0.0.9","TaggedAddresses":null,"Meta":null},
                 "Service":{"ID":"a","Service":"web","Tags":null,"Address":"","Meta":null,"Port":80,
                   "Weights":{"Passing":1,"Warning":1},"Proxy":{"MeshGateway":{},"Expose":{}},
                   "Connect":{},"PeerName":"","Future":{"a":[1]}},
                 "Checks":[{"CheckID":"serfHealth","Status":"passing","ServiceTags":null,"Definition":{}},
                   {"CheckID":"c","Status":"passing","Interval":"10s","ExposedPort":0,"Definition":
                     {"Interval":"10s","Timeout":"0s","HTTP":"http://a","Header":{"a":["b"]}}}]}
                """;
        assertThat(parse("", entry).instances())
                .extracting(server -> server.endpoint().toString())
                .containsExactly("10.0.0.9:80");
    }

    @Test
    void deduplicatesByEndpointNotById() throws IOException {
        HealthResponse response =
                parse("", plain("a", "10.0.0.1", "80"), plain("a", "10.0.0.2", "80"), plain("b", "10.0.0.1", "80"));
        assertThat(response.instances()).hasSize(2);
        assertThat(response.skipped()).containsExactly(new SkippedInstance("n1/b", "same address and port as n1/a"));
    }

    @Test
    void skipsInstanceWithPlaceholderAddress() throws IOException {
        assertThat(parse("", plain("a", "127.0.0.1", "1")).skipped()).hasSize(1);
    }

    @Test
    void checkStatusDeterminesEligibilityAndWeight() throws IOException {
        String[] entries = {checked("w", "c=warning"), checked("c", "c=critical"), checked("x", "c=passing", "d=odd")};
        assertThat(parse("", entries).instances()).isEmpty();
        HealthResponse warning = parse("health: warning", entries);
        assertThat(warning.instances())
                .extracting(DesiredServer::name, DesiredServer::weight)
                .containsExactly(org.assertj.core.groups.Tuple.tuple("n1/w", 2));
        assertThat(parse("weights: equal", checked("p", "c=passing")).instances())
                .extracting(DesiredServer::weight)
                .containsExactly(1);
        assertThat(parse("", checked("p", "c=passing")).instances())
                .extracting(DesiredServer::weight)
                .containsExactly(7);
    }

    @Test
    void drainsInstanceInMaintenance() throws IOException {
        HealthResponse response = parse(
                "",
                checked("m", "_service_maintenance:m=critical"),
                checked("n", "_node_maintenance=critical", "c=critical"));
        assertThat(response.instances())
                .extracting(DesiredServer::name, DesiredServer::draining)
                .containsExactly(org.assertj.core.groups.Tuple.tuple("n1/m", true));
    }

    @Test
    void keepsOnlyIdAndStatusOfChecks() throws IOException {
        String body = """
                [{"Node": {}, "Service": {"Tags": ["a"]}, "Checks": [
                  {"CheckID": "c", "Output": "x", "ServiceTags": ["a"], "Definition": {}, "Status": "passing"}]}]
                """;

        var entry = HealthEntries.parse(body.getBytes(StandardCharsets.UTF_8))
                .readable()
                .getFirst();

        assertThat(entry.service().tags()).containsExactly("a");
        assertThat(entry.checks())
                .extracting(check -> List.of(check.checkId(), check.status(), check.output()))
                .containsExactly(List.of("c", "passing", ""));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "{}", "null", "7", "[", "<html>", "\"x\""})
    void rejectsResponseThatIsNotJsonArray(String body) {
        assertThatThrownBy(() -> HealthEntries.parse(body.getBytes(StandardCharsets.UTF_8)))
                .isInstanceOf(IOException.class);
    }

    /**
     * A registration must not add lines to the generated file. Only its address and numeric values may appear there.
     */
    @Test
    @Tag("verify")
    void randomRegistrationsCannotInjectConfiguration() throws IOException {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        var renderer = new ConfigRenderer(config(""));
        long lines = Rendering.render(renderer, 1, Map.of("web", List.of(Optional.empty())))
                .lines()
                .count();
        Pattern server = Pattern.compile(" {4}server srv1 ([0-9.]+|\\[[0-9a-f:]+\\]):[0-9]+ id 1 weight [0-9]+"
                + " check inter 500ms fastinter 100ms fall 5 rise 2");
        String[] fragments = {
            "10.0.0.1",
            "::1",
            "\n",
            "\r",
            ";",
            " ",
            "#",
            "\"",
            "'",
            "\\",
            "$",
            "server",
            "disabled",
            ":",
            "80",
            "\u0000",
            "é",
            "[",
            "]",
            "%",
            "listen x",
            "."
        };
        for (int round = 0; round < 2000; round++) {
            var text = new StringBuilder();
            for (int remaining = random.nextInt(1, 5); remaining > 0; remaining--) {
                text.append(fragments[random.nextInt(fragments.length)]);
            }
            String port = Long.toString(random.nextInt(4) == 0 ? random.nextLong(-70000, 140000) : 80);
            HealthResponse response = parse("", plain(text.toString(), text.toString(), port));
            assertThat(response.instances().size() + response.skipped().size())
                    .as("seed %d: %s", seed, text)
                    .isEqualTo(1);
            for (DesiredServer desiredServer : response.instances()) {
                String file = Rendering.render(renderer, 1, Map.of("web", List.of(Optional.of(desiredServer))));
                assertThat(file.lines().count()).isEqualTo(lines);
                assertThat(file.lines().filter(line -> line.startsWith("    server srv")))
                        .as("seed %d", seed)
                        .allMatch(server.asMatchPredicate());
            }
        }
    }

    @Test
    void usesHostnamesOnlyWhenEnabledAndResolved() throws IOException {
        String[] entries = {
            plain("a", "db.example", "80"),
            plain("b", "unknown.example", "80"),
            plain("c", "any.example", "80"),
            plain("d", "0x7f.1", "80"),
            plain("e", "db.example\nlisten x", "80")
        };
        assertThat(parse("", entries).instances()).isEmpty();
        assertThat(parse("", entries).skipped().getFirst().reason()).contains("hostnames: true");

        HealthResponse response = parse("hostnames: true", entries);
        assertThat(response.instances())
                .extracting(instance -> instance.endpoint().toString())
                .containsExactly("10.0.0.7:80");
        assertThat(response.skipped())
                .extracting(SkippedInstance::reason)
                .containsExactly(
                        "host name \"unknown.example\" has not been resolved",
                        "address 0.0.0.0 is not a unicast address",
                        "address \"0x7f.1\" is not an IP address or a host name",
                        "address \"db.example\\nlisten x\" is not an IP address or a host name");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "0", "65536", "080", "+80", "80 check", "80\n", "٨٠", "http"})
    void skipsInstanceWithInvalidMetaPort(String port) throws IOException {
        String meta = ",\"Meta\":{\"admin\":%s}},\"Checks\":[]";
        HealthResponse response = parse(
                "port_from_meta: admin",
                entry("bad", "10.0.0.1", "80", meta.formatted(StubRegistry.json(port))),
                plain("missing", "10.0.0.2", "80"),
                entry("good", "10.0.0.3", "0", meta.formatted("\"9090\"")));
        assertThat(response.instances())
                .extracting(instance -> instance.endpoint().toString())
                .containsExactly("10.0.0.3:9090");
        assertThat(response.skipped()).extracting(SkippedInstance::name).containsExactly("n1/bad", "n1/missing");
    }

    @Test
    void doesNotReportInstancesThatAreNotSelected() throws IOException {
        String selection = "meta: {role: admin}\nport_from_meta: admin";
        assertThat(parse(selection, plain("a", "10.0.0.1", "80")).skipped()).isEmpty();
    }

    private static String candidate(String id, String address, int passingIndex, int modifyIndex) {
        String extra = ",\"ModifyIndex\":%d},\"Checks\":[],\"PassingIndex\":%d";
        return entry(id, address, "80", extra.formatted(modifyIndex, passingIndex));
    }

    @Test
    void choosesWriterThatHasBeenEligibleLongest() throws IOException {
        String[] entries = {
            candidate("invalid", "0.0.0.0", 1, 1),
            candidate("recovered", "10.0.0.1", 9, 2),
            candidate("retagged", "10.0.0.2", 3, 8),
            candidate("steady", "10.0.0.3", 4, 4)
        };
        assertThat(parse("single_writer: true", entries).instances())
                .extracting(DesiredServer::name)
                .containsExactly("n1/retagged");
        assertThat(parse("single_writer: true\ntags: [rw]", entries).instances())
                .extracting(DesiredServer::name)
                .containsExactly("n1/steady");
    }

    @Test
    void choosesNoOtherWriterWhenItsNameDoesNotResolve() throws IOException {
        HealthResponse response = parse(
                "single_writer: true\nhostnames: true",
                candidate("writer", "unknown.example", 1, 1),
                candidate("standby", "10.0.0.1", 2, 2));
        assertThat(response.instances()).isEmpty();
    }

    @Test
    void servesEveryAddressOfANameButOnlyTheLowestAsWriter() throws IOException {
        HealthEntries entries =
                HealthEntries.parse(("[" + candidate("a", "db.example", 1, 1) + "]").getBytes(StandardCharsets.UTF_8));
        HostAddresses addresses = HostAddresses.NONE
                .afterAnswer(List.of(InetAddress.ofLiteral("10.0.0.1")))
                .afterAnswer(List.of(InetAddress.ofLiteral("10.0.0.3"), InetAddress.ofLiteral("10.0.0.2")))
                .afterFailure();
        Map<String, HostAddresses> resolved = Map.of("db.example", addresses);

        HealthResponse all =
                HealthResponse.of(entries, config("hostnames: true").services().getFirst(), resolved, List.of());
        assertThat(all.instances())
                .extracting(server -> server.endpoint() + " " + server.weight())
                .containsExactly("10.0.0.1:80 0", "10.0.0.2:80 1", "10.0.0.3:80 1");
        assertThat(all.unresolved()).containsExactly("db.example");
        assertThat(HealthResponse.of(
                                entries,
                                config("hostnames: true\nsingle_writer: true")
                                        .services()
                                        .getFirst(),
                                resolved,
                                List.of())
                        .instances())
                .extracting(server -> server.endpoint().toString())
                .containsExactly("10.0.0.2:80");

        for (int lookup = 0; lookup < 20; lookup++) {
            assertThat(addresses.held()).hasSize(1);
            addresses = addresses.afterAnswer(addresses.current());
        }
        assertThat(addresses.held()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "c=critical, true",
        "c=unknown, true",
        "serfHealth=critical c=critical, true",
        "serfHealth=critical c=passing, false",
        "disk=warning, false"
    })
    void onlyOwnCheckMakesFailingInstanceCritical(String checks, boolean isCritical) throws IOException {
        HealthResponse response = parse("", checked("w", checks.split(" ", -1)));
        assertThat(response.failing()).hasSize(1);
        assertThat(response.critical()).hasSize(isCritical ? 1 : 0);
    }

    /** A malformed entry makes the parser read each entry separately. */
    @ParameterizedTest
    @ValueSource(strings = {"80", "99999999999"})
    void checkThatAwaitsNewResultIsNotCritical(String otherPort) throws IOException {
        String outdated = checked("w", "c=critical")
                .replace("\"Status\"", "\"Output\":\"" + HealthCheck.OUTDATED_OUTPUT + "\",\"Status\"");
        HealthResponse response = parse("", outdated, plain("other", "10.0.0.2", otherPort));
        assertThat(response.failing()).hasSize(1);
        assertThat(response.critical()).isEmpty();
    }

    @Test
    void writerMayHaveAWarning() throws IOException {
        assertThat(parse("single_writer: true", checked("w", "disk=warning")).instances())
                .hasSize(1);
    }
}
