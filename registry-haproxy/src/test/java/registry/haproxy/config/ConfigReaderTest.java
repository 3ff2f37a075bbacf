package registry.haproxy.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

class ConfigReaderTest {
    private static final Path YAML = Path.of("/etc/in.yaml");

    @Test
    void acceptsExampleConfiguration() {
        ControllerConfig config = ConfigReader.read(Path.of("src/main/dist/etc/registry-haproxy.yaml"));
        assertThat(config.services()).hasSize(1);
        assertThat(config.haproxy().generated().global()).contains("user haproxy");
    }

    @Test
    void appliesDocumentedDefaults() {
        ControllerConfig config = ConfigReader.parse(YAML, "services:\n  web:\n    bind: :80\n");
        assertThat(config.agents().addresses()).containsExactly(URI.create("http://127.0.0.1:8500"));
        assertThat(config.agents().waitTime()).isEqualTo(Duration.ofSeconds(30));
        assertThat(config.haproxy().installation().config()).isEqualTo(Path.of("/etc/haproxy/haproxy.cfg"));
        assertThat(config.haproxy().installation().masterSocket()).isNull();
        ServiceConfig web = config.services().getFirst();
        assertThat(web.service()).isEqualTo("web");
        assertThat(web.mode()).isEqualTo(Mode.HTTP);
        assertThat(web.check().type()).isEqualTo(CheckType.TCP);
        assertThat(web.check().http().expect()).isEqualTo("200-499");
        assertThat(web.retention().onEmpty()).isEqualTo(Duration.ofDays(36_500));
        assertThat(web.retention().drain()).isEqualTo(Duration.ofSeconds(30));
        assertThat(web.balancing().weights()).isEqualTo(ControllerConfig.WeightSource.REGISTRATION);
    }

    @Test
    void readsJsonConfiguration() {
        String json = """
                {"agents": ["http://a:1", "http://b:2/"],
                 "services": {"db": {"service": "postgres", "tags": ["primary"], "mode": "tcp", "bind": [":5432", "[::1]:5432"],
                   "slots": 4, "on_empty": {"after": "5s"}, "check": {"rise": 3}, "health": "warning"}}}
                """;
        ControllerConfig config = ConfigReader.parse(Path.of("/etc/in.json"), json);
        assertThat(config.agents().addresses()).containsExactly(URI.create("http://a:1"), URI.create("http://b:2"));
        ServiceConfig db = config.services().getFirst();
        assertThat(db.check().type()).isEqualTo(CheckType.TCP);
        assertThat(db.retention().onEmpty()).isEqualTo(Duration.ofSeconds(5));
        assertThat(db.listener().bind()).containsExactly(":5432", "[::1]:5432");
        assertThat(db.selector().health()).isEqualTo(ControllerConfig.MinHealth.WARNING);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    maxconnrate 100 | services: {web: {backup: dc2}}                               | true
                    maxsessrate 100 | publish: [{tag: t, frontend: f, path: '/{name}', backup: dc2}] | true
                    maxconnrate 0   | services: {web: {backup: dc2}}                               | false
                    maxsslrate 100  | services: {web: {backup: dc2}}                               | false
                    maxconnrate 100 | services: {web: {}}                                          | false
                    """)
    void rejectsGlobalRateLimitOnlyIfItWouldThrottleBackup(String line, String services, boolean isRejected) {
        String text = "haproxy: {global: [%s]}\nfrontends: {f: {bind: ':80'}}\n%s".formatted(line, services);
        if (isRejected) {
            assertThatThrownBy(() -> ConfigReader.parse(YAML, text))
                    .hasMessageContaining(
                            "haproxy.global: " + line.split(" ")[0] + " cannot be combined with a backup");
        } else {
            assertThat(ConfigReader.parse(YAML, text).haproxy().generated().global())
                    .contains(line);
        }
    }

    @Test
    void rejectsMultipleYamlDocuments() {
        assertThatThrownBy(() -> ConfigReader.parse(YAML, "services: {}\n---\nservices: {}\n"))
                .hasMessage("/etc/in.yaml:3: found a second document; the file must contain only one");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    services: {web: {bind: ':80', slotz: 3}}       | /etc/in.yaml:1: services.web.slotz: unknown key; valid keys are
                    services: {web: {bind: ':80', slots: many}}    | services.web.slots: expected a number from 1 to 4096, found "many"
                    services: {web: {bind: ':80', slots: 0}}       | services.web.slots: expected a number from 1 to 4096, found 0
                    services: {web: {bind: ':80', drain: 30}}      | services.web.drain: expected a duration like "10s", from 0s to 576h, found 30
                    services: {web: {bind: ':80', drain: 5x}}      | services.web.drain: expected a duration like "10s", from 0s to 576h, found "5x"
                    services: {web: {bind: ':80', mode: udp}}      | services.web.mode: expected one of http, tcp, found "udp"
                    services: {web: {bind: 80}}                    | services.web.bind: expected an address like "127.0.0.1:9000" or ":80", found 80
                    services: {web: {bind: 'x y'}}                 | services.web.bind: expected an address like "127.0.0.1:9000" or ":80", found "x y"
                    haproxy: {trusted_proxies: [10.0.0.0/33]}      | haproxy.trusted_proxies[0]: expected an IP address or a network
                    services: {web: 7}                             | services.web: expected a mapping, found 7
                    services: {'a b': {bind: ':80'}}               | services.a b: expected a name of letters, digits, ".", "_" and "-", found "a b"
                    services: {web: {bind: ':80', on_empty: {}}}   | services.web.on_empty.after: missing
                    services: {web: {bind: ':80', on_empty: never}} | services.web.on_empty: expected keep, drop or {after: 30s}, found "never"
                    services: {web: {bind: ':80', check: {path: "/ b"}}} | services.web.check.path: expected a URL path, found "/ b"
                    services: {web: {bind: ':80', server_options: enabled}} | services.web.server_options: expected one line without id, weight, disabled, enabled
                    services: {web: {bind: ':80'}, b: {bind: ':80'}} | services.b: bind ":80" is already used by services.web
                    services: {web: {bind: ':80'}, b: {bind: '*:80'}} | services.b: bind "*:80" is already used by services.web
                    services: {web: {bind: ':80'}, b: {bind: '0.0.0.0:80 accept-proxy'}} | services.b: bind "0.0.0.0:80 accept-proxy" is already used by services.web
                    services: {web: {bind: '[::1]:80'}, b: {bind: '[0::1]:79-81'}} | services.b: bind "[0::1]:79-81" is already used by services.web
                    services: {web: {bind: ':80 interface a'}, b: {bind: ':80 tfo interface  a'}} | is already used by services.web
                    services: {web: {bind: '/a.sock'}, b: {bind: '//a.sock interface a'}} | is already used by services.web
                    services: {web: {route: {frontend: f, hosts: []}}} | services.web.route.hosts: expected a host like
                    services: {web: {route: {frontend: f, paths: []}}} | services.web.route.paths: expected a path like
                    services: {web: {bind: ':80'}, web: {bind: ':81'}} | Duplicate Object property "web"
                    services: {web: &a {bind: ':80'}, b: *a}       | YAML aliases are not supported
                    services: {web: {route: {}}}                   | services.web.route.frontend: missing
                    services: {web: {route: {frontend: x}}}        | services.web.route.frontend: "x" is not defined under frontends
                    services: {web: {mode: tcp, route: {frontend: x}}} | services.web.route: routes require "mode: http"
                    services: {web: {bind: ':80', tls: {}}}        | services.web.tls.certificate: missing
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f}]} | publish[0].host: expected {name} in host or path
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f, host: a..org}]} | publish[0].host: expected a host like "{name}.example.org", found "a..org"
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f, host: '{name}.org', slots: 0}]} | publish[0].slots: expected a number from 1 to 4096, found 0
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: g, host: '{name}.org'}]} | publish[0].frontend: "g" is not defined under frontends
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f, host: '{name}.org', bind: ':1'}]} | publish[0].bind: unknown key; valid keys are allow_ambiguous_paths, backend
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f, host: '{name}.org'}, {tag: t, frontend: f, host: '{name}.ORG'}]} | publish[1]: in frontend f with tag "t", route "{name}.org/" is already used by publish[0]
                    services: {web: {bind: ':80', filter: ''}}     | services.web.filter: expected a filter like '"canary" not in Service.Tags', found ""
                    services: {a: {bind: ':80', backup: b}, b: {backup: c}, c: {backup: b}} | services.a.backup: backup services form a cycle that includes
                    services: {a: {bind: ':80', backup: srv20}, srv20: {}} | services.a.backup: "srv20" is reserved for a server slot
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f, host: '{name}.org', backup: srv01}]} | publish[0].backup: "srv01" is reserved for a server slot
                    services: {a: {bind: ':80', backup: a}}        | services.a.backup: backup services form a cycle that includes a
                    services: {web: {bind: ':80', meta: {a: 1}}}   | services.web.meta.a: expected a string without control characters, found 1
                    services: {web: {bind: ':80', route: {frontend: f, hosts: 'a b'}}} | services.web.route.hosts: expected a host like "a.example.org" or "*.example.org", found "a b"
                    services: {web: {bind: ':80', route: {frontend: f, paths: '/a;b'}}} | services.web.route.paths: expected a path like "/shop", found "/a;b"
                    {frontends: {f: {}}, services: {f: {bind: ':80'}}} | frontends.f.bind: missing
                    {frontends: {f: {bind: ':80'}}, services: {f: {bind: ':81'}}} | services.f: a service with bind cannot have the same name as a frontend
                    {frontends: {f: {bind: ':80', default: x}}, services: {w: {bind: ':81'}}} | frontends.f.default: "x" must be the name of a service
                    {frontends: {f: {bind: ':80'}}, services: {w: {bind: ':80'}}} | services.w: bind ":80" is already used by frontends.f
                    {frontends: {f: {bind: ':80'}}, services: {a: {route: {frontend: f}}, b: {route: {frontend: f}}}} | services.b: in frontend f, route "*/" is already used by services.a
                    services: {web: {bind: ':80', hostnames: yes please}} | services.web.hostnames: expected true or false, found "yes please"
                    services: {web: {bind: ':80', split: [{tags: a}]}} | services.web.split[0].percent: missing
                    services: {web: {bind: ':80', split: [{percent: 5}]}} | services.web.split[0]: expected tags, meta or node_meta
                    services: {web: {bind: ':80', split: [{tags: a, percent: 60}, {tags: b, percent: 41}]}} | services.web.split: the percentages add up to 101, expected at most 100
                    services: {web: {bind: ':80', split: [{tags: a, percent: 1}, {tags: [b, a], percent: 1}]}} | services.web.split[1]: has no effect, because an earlier subset
                    services: {web: {bind: ':80', split: [{tags: a, percent: 1}, {tags: A, percent: 1}]}} | services.web.split[1]: has no effect, because an earlier subset
                    {frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f, host: '{name}.org', split: [{percent: 5}]}]} | publish[0].split[0]: expected tags
                    listen: 127.0.0.1                              | listen: expected an address and port like "127.0.0.1:9199", found "127.0.0.1"
                    {haproxy: {template: nowhere}, services: {web: {bind: ':80'}}} | haproxy.template: failed to read template
                    services: {}                                   | services: expected at least one service or publish rule
                    agents: []                                     | agents: expected an address like "http://127.0.0.1:8500", found nothing
                    agents: ftp://x                                | agents: expected an address like "http://127.0.0.1:8500", found "ftp://x"
                    servces: {}                                    | servces: unknown key
                    haproxy: {socket: 'a,b'}                       | haproxy.socket: expected a path of letters, digits and "_./-" with at most 90 characters, found "a,b"
                    [1]                                            | expected a mapping of registry-haproxy settings, found a list
                    services: {web: {bind: ':80'                   | /etc/in.yaml:
                    """)
    void reportsErrorWithFileLineAndPath(String text, String problem) {
        assertThatThrownBy(() -> ConfigReader.parse(YAML, text))
                .isInstanceOf(InvalidConfigException.class)
                .hasMessageContaining(problem)
                .hasMessageContaining("/etc/in.yaml:1");
    }

    @Test
    void reportsAllErrorsWithLineNumbers() {
        String text = """
                services:
                  web:
                    bind: ":80"
                    slots: 5000
                    frontend:
                      - fine
                      - "line\\nbreak"
                  db:
                    mode: udp
                    check:
                      path: x
                """;
        assertThatThrownBy(() -> ConfigReader.parse(YAML, text))
                .hasMessageContaining("/etc/in.yaml:4: services.web.slots: expected a number")
                .hasMessageContaining(
                        "/etc/in.yaml:7: services.web.frontend[1]: expected one line, found \"line\\nbreak\"")
                .hasMessageContaining("/etc/in.yaml:9: services.db.mode")
                .hasMessageContaining("/etc/in.yaml:11: services.db.check.path");
    }

    @Test
    void rejectsMissingFile() {
        assertThatThrownBy(() -> ConfigReader.read(Path.of("/nowhere/in.yaml")))
                .hasMessageContaining("/nowhere/in.yaml: file not found");
    }

    /**
     * The schema and the configuration records must stay in sync. The test reads a file that sets almost every key and
     * verifies that the corresponding record components are populated.
     */
    @Test
    void readsEverySchemaKey() {
        String text = """
                agents: ["unix:///run/a.sock", "https://a"]
                agents_tls: {ca: ca.pem, certificate: a.pem, key: a.key, name: a, verify: required}
                token: t
                wait: 5s
                data_dir: d
                listen: "[::1]:1"
                haproxy: {config: c, socket: s, master_socket: m, state_file: f, binary: b, max_connections: 10, timeout: {connect: 1s, client: 2s, server: 3s}, stats_page: "http://l/", trusted_proxies: "::1", global: g, defaults: d}
                frontends: {f: {bind: ":1", tls: {certificate: f.pem, client_ca: ca.pem, alpn: h2}, default: w, frontend: x, allow_ambiguous_paths: true}}
                publish: [{tag: t, frontend: f, host: "{name}.org"}]
                services:
                  w:
                    service: s
                    tags: t
                    node_meta: {a: b}
                    meta: {c: d}
                    filter: e is empty
                    datacenter: dc2
                    backup: dc3
                    port: 8080
                    hostnames: true
                    resolve_interval: 1s
                    split: [{percent: 5, tags: t, meta: {a: b}, node_meta: {c: d}}]
                    mode: http
                    bind: ":2"
                    tls: {certificate: c.pem, client_ca: ca.pem, alpn: h2, options: o}
                    route: {frontend: f, hosts: A.example.org, paths: /p}
                    balance: random
                    single_writer: false
                    slots: 3
                    health: warning
                    weights: equal
                    drain: 1s
                    on_empty: drop
                    check: {type: http, method: HEAD, path: /x, host: h, expect: "200", interval: 1s, fast_interval: 1s, timeout: 1s, fall: 3, rise: 3}
                    server_tls: {verify: required, ca: /c.pem, name: n, certificate: x.pem}
                    server_options: maxconn 1
                    frontend: x
                    backend: y
                    allow_ambiguous_paths: true
                """;
        ControllerConfig config = ConfigReader.parse(YAML, text);
        // Skip the generated backup service, which has no frontend or routes.
        String read = config.toString().replace(config.services().getLast().toString(), "");
        assertThat(read.replaceAll("(template|portFromMeta|redirectHttps)=null, ", "")
                        .replace("unpublishedServices=[]", ""))
                .contains("certificate=/etc/c.pem", "ca=/c.pem", "listen=[::1]")
                .doesNotContain("=null,", "=[]", "={}", "=,");
        assertThat(config.services().getFirst().routes().getFirst().keys()).containsExactly("a.example.org/p/");
        // The settings of a service are also stored, as part of the running structure.
        for (ServiceConfig service : config.services()) {
            assertThat(ConfigReader.MAPPER.convertValue(ConfigReader.MAPPER.valueToTree(service), ServiceConfig.class))
                    .isEqualTo(service);
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    in.yaml | token: "4711hush
                    in.yaml | token: "4711hush"x
                    in.yaml | token: [4711hush
                    in.yaml | token: 4711 hush
                    in.yaml | token: 4711
                    in.yaml | token 4711hush
                    in.yaml | token: 4711hush: x
                    in.yaml | agents: http://user:4711hush@a:8500
                    in.json | {"token": hush4711}
                    """)
    void errorNamesLineWithoutQuotingSecret(String file, String text) {
        assertThatThrownBy(() -> ConfigReader.parse(Path.of(file), text))
                .hasMessageContaining(file + ":1")
                .hasMessageNotContainingAny("4711", "hush");
    }

    @ParameterizedTest
    @CsvSource({
        ":80, 10.0.0.1:80",
        ":80, [::]:80 v6only",
        ":80-89, :90-99",
        ":80, :80 interface eth0",
        ":80 namespace a, :80 namespace b",
        "/a.sock, /b.sock"
    })
    void acceptsFrontendsThatReceiveDifferentConnections(String first, String second) {
        String text = "services: {a: {bind: '%s'}, b: {bind: '%s'}}".formatted(first, second);
        assertThat(ConfigReader.parse(Path.of("/in.yaml"), text).services()).hasSize(2);
    }
}
