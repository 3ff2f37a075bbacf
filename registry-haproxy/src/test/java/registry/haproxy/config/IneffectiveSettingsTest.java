package registry.haproxy.config;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class IneffectiveSettingsTest {
    @TempDir
    Path directory;

    @BeforeEach
    void writeTemplate() throws IOException {
        Files.writeString(directory.resolve("t"), """
                global
                    maxconn 100
                defaults
                    mode tcp
                    balance leastconn
                listen w
                    bind :80
                    option mysql-check
                    @servers w
                """);
    }

    private void parse(String text) {
        ConfigReader.parse(directory.resolve("in.yaml"), "{" + text + "}");
    }

    private void parseService(String keys) {
        parse("services: {w: {bind: ':80', " + keys + "}}");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    port: 1, port_from_meta: p                                 | port_from_meta
                    resolve_interval: 1s                                       | resolve_interval
                    check: {type: tcp, path: /health}                          | check.path
                    check: {type: none, interval: 1s}                          | check.interval
                    server_tls: {verify: none, ca: ca.pem}                     | server_tls.ca
                    balance: first, backend: balance source                    | balance
                    weights: equal, server_options: agent-check agent-port 1   | weights
                    split: [{tags: a, percent: 1}], balance: leastconn         | split
                    split: [{tags: a, percent: 1}], balance: source            | split
                    split: [{tags: a, percent: 1}], backend: [balance first]   | split
                    split: [{tags: a, percent: 1}], single_writer: true        | split
                    single_writer: true, backup: dc2                           | backup
                    single_writer: true, drain: 5s                             | drain
                    single_writer: true, on_empty: {after: 1s}                 | on_empty
                    single_writer: true, health: passing                       | health
                    """)
    void rejectsServiceSettingWithoutEffect(String keys, String path) {
        assertThatThrownBy(() -> parseService(keys))
                .hasMessageContaining("in.yaml:1: services.w." + path + ": has no effect: ");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    agents_tls: {ca: a}, services: {w: {bind: ':80'}}                            | agents_tls
                    haproxy: {template: t, max_connections: 10}, services: {w: {}}               | haproxy.max_connections
                    haproxy: {template: t, timeout: {client: 1s}}, services: {w: {}}             | haproxy.timeout
                    haproxy: {template: t}, services: {w: {balance: random}}                     | services.w.balance
                    haproxy: {template: t}, services: {w: {check: {path: /health}}}              | services.w.check.path
                    haproxy: {template: t}, services: {w: {mode: http}}                          | services.w.mode
                    haproxy: {template: t}, services: {w: {split: [{tags: a, percent: 1}]}}      | services.w.split
                    haproxy: {template: t}, services: {w: {tls: {certificate: c}}}               | services.w.tls
                    haproxy: {template: t}, frontends: {f: {default: w}}, services: {w: {}}      | frontends.f.default
                    frontends: {f: {bind: ':1'}}, services: {w: {route: {frontend: f}, frontend: x}} | services.w.frontend
                    frontends: {f: {bind: ':1'}}, publish: [{tag: t, frontend: f, host: '{name}.a', port: 1, port_from_meta: p}] | publish[0].port_from_meta
                    frontends: {f: {bind: ':1', tls: {certificate: c}, redirect_https: true}}, services: {w: {}} | frontends.f.redirect_https
                    """)
    void rejectsSettingThatAnotherSectionOverrides(String text, String path) {
        assertThatThrownBy(() -> parse(text)).hasMessageContaining(path + ": has no effect: ");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "single_writer: true, on_empty: drop, weights: equal",
                "single_writer: false, drain: 5s",
                "split: [{tags: a, percent: 1}], balance: source, backend: hash-type consistent",
                "split: [{tags: a, percent: 1}], balance: random",
                "server_tls: {verify: none, name: sni.example}",
                "server_tls: {verify: none}",
                "server_tls: {ca: ca.pem}",
                "server_tls: {name: shop.example}",
                "server_tls: {}, server_options: verifyhost shop.example",
                "weights: equal, server_options: no-agent-check",
                "weights: equal, server_options: no-agent-check, backend: default-server agent-check"
            })
    void acceptsCombinationThatHasAnEffect(String keys) {
        assertThatCode(() -> parseService(keys)).doesNotThrowAnyException();
    }

    @ParameterizedTest
    @ValueSource(strings = {"{}", "{ca: '@system-ca'}", "{verify: required, certificate: c.pem}"})
    void rejectsSystemCasWithoutName(String tls) {
        assertThatThrownBy(() -> parseService("server_tls: " + tls))
                .hasMessageContaining("in.yaml:1: services.w.server_tls.name: missing: ");
        assertThatThrownBy(() -> parse("frontends: {f: {bind: ':1'}}, "
                        + "publish: [{tag: t, frontend: f, host: '{name}.a', server_tls: %s}]".formatted(tls)))
                .hasMessageContaining("publish[0].server_tls.name: missing: ");
    }
}
