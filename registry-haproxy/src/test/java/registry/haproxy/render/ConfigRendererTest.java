package registry.haproxy.render;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.RealHaproxy;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ConfigTemplate;
import registry.haproxy.config.ControllerConfig;

@Tag("verify")
class ConfigRendererTest {
    @TempDir
    private Path directory;

    private ControllerConfig config(String services) {
        return ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {config: haproxy.cfg, binary: \"" + RealHaproxy.binary() + "\"}\nservices:\n" + services);
    }

    private static Optional<DesiredServer> instance(String address, int port, int weight, boolean draining) {
        return Optional.of(
                new DesiredServer(new Endpoint(InetAddress.ofLiteral(address), port), weight, draining, "n/x"));
    }

    @Test
    void rendersInstancesInTheirSlots() {
        var renderer = new ConfigRenderer(config("  web: {bind: ':80'}\n"));
        String text = Rendering.render(
                renderer,
                5,
                Map.of(
                        "web",
                        List.of(
                                Optional.empty(),
                                instance("10.0.0.1", 81, 3, false),
                                instance("fd00::1", 82, 3, true))));
        assertThat(text)
                .contains(
                        "    set-var proc.cfgver int(5)\n",
                        "    server srv1 127.0.0.1:1 id 1 weight 3 disabled check inter 500ms",
                        "    server srv2 10.0.0.1:81 id 2 weight 3 check ",
                        "    server srv3 [fd00:0:0:0:0:0:0:1]:82 id 3 weight 0 check ");
    }

    @Test
    void rendersBackendForBackupDatacenter() {
        ControllerConfig config = config("""
                          web: {bind: ':80', backup: dc2}
                          shop: {route: {hosts: [shop.example.org], frontend: public}, backup: dc2}
                        frontends:
                          public: {bind: ':81', default: web}
                        """);
        Map<String, String> backends =
                ConfigTemplate.settings(Rendering.render(new ConfigRenderer(config), 1, Map.of()));
        assertThat(backends).containsKeys("web-dc2", "shop-dc2");
        assertThat(backends.get("web")).contains("    server dc2 unix@/run/haproxy/registry-");
        assertThat(backends.get("shop")).contains("    server dc2 unix@/run/haproxy/registry-");
        assertThat(config.services())
                .filteredOn(service -> service.key().endsWith("-dc2"))
                .allMatch(service -> "dc2".equals(service.selector().datacenter()));
    }

    /**
     * Failover goes from the local zone to all zones and then to another datacenter. HAProxy must accept the chain with
     * and without a template.
     */
    @Test
    void rendersChainOfBackups() throws IOException {
        String services = """
                  near: {service: web, node_meta: {zone: a}, bind: ':10090', backup: all}
                  all: {service: web, bind: ':10091', backup: dc2}
                """;
        ControllerConfig config = config(services);
        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());
        assertThat(text)
                .containsSubsequence("\nbackend near\n", "    server all unix@/run/haproxy/registry-")
                .containsSubsequence("\nbackend all\n", "    server dc2 unix@/run/haproxy/registry-")
                .contains("\nfrontend all:standby\n", "\nfrontend all-dc2:standby\n");
        assertThat(Rendering.validate(config, text)).as(text).isNull();
        Files.writeString(directory.resolve("t"), """
                defaults
                  mode http
                  timeout connect 1s
                  timeout client 1s
                  timeout server 1s
                listen near
                  bind :10090
                  @servers near
                backend all
                  @servers all
                """);
        config = ConfigReader.parse(
                directory.resolve("in.yaml"), "haproxy: {config: haproxy.cfg, template: t}\nservices:\n" + services);
        text = Rendering.render(new ConfigRenderer(config), 1, Map.of());
        assertThat(text).contains("    server all unix@/run/haproxy/registry-", "\nbackend all-dc2\n");
        assertThat(Rendering.validate(config, text)).as(text).isNull();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    mode http | mode tcp  | ''         | tcp
                    ''        | ''        | ''         | tcp
                    mode http | ''        | ''         | http
                    mode tcp  | mode http | ''         | http
                    @defaults | ''        | mode: http | http
                    """)
    void givesBackupDatacenterTheModeOfTemplateSection(String defaults, String section, String setting, String mode)
            throws IOException {
        Files.writeString(
                directory.resolve("t"),
                "defaults\n  %s\nlisten mail\n  bind :10090\n  %s\n  @servers mail\n".formatted(defaults, section));
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {config: haproxy.cfg, template: t}\nservices: {mail: {backup: dc2, %s}}".formatted(setting));

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(text)
                .contains("\nfrontend mail-dc2:standby\n    mode " + mode, "\nbackend mail-dc2\n    mode " + mode);
        assertThat(Rendering.validate(config, text)).as(text).isNull();
    }

    @ParameterizedTest
    @CsvSource({"tcp", "http"})
    void reachesBackupServiceInTheModeOfItsTemplateSection(String mode) throws IOException {
        Files.writeString(directory.resolve("t"), """
                defaults
                  mode %s
                listen mail
                  bind :10090
                  @servers mail
                backend spare
                  @servers spare
                """.formatted(mode));
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {config: haproxy.cfg, template: t}\nservices: {mail: {backup: spare}, spare: {}}");

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(Rendering.validate(config, text)).as(text).isNull();
        assertThat(text).contains("\nfrontend spare:standby\n    mode " + mode);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    mode http                      | http
                    [mode http, option redispatch] | http
                    option redispatch              | tcp
                    """)
    void givesBackupDatacenterTheModeThatItsSectionInheritsFromSettings(String defaults, String mode)
            throws IOException {
        Files.writeString(directory.resolve("t"), "defaults\n  @defaults\nlisten web\n  @servers web\n");
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {config: haproxy.cfg, template: t, defaults: %s}\nservices: {web: {backup: dc2}}"
                        .formatted(defaults));

        assertThat(Rendering.render(new ConfigRenderer(config), 1, Map.of()))
                .contains("\nbackend web-dc2\n    mode " + mode);
    }

    @ParameterizedTest
    @CsvSource({"path: /ready, web", "host: web.example.org, web.example.org"})
    void checksBackupDatacenterWithSameHostHeader(String check, String host) {
        ControllerConfig config = config("  web: {bind: ':80', backup: dc2, check: {%s}}".formatted(check));

        assertThat(Rendering.render(new ConfigRenderer(config), 1, Map.of()).lines())
                .filteredOn(line -> line.contains("http-check send meth"))
                .hasSize(2)
                .allMatch(line -> line.endsWith(" hdr Host " + host));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    http | proto h2                         | true
                    http | ssl verify none alpn h2          | true
                    http | ssl verify none alpn h2,http/1.1 | false
                    tcp  | ssl verify none alpn h2          | false
                    """)
    void usesHttp2ToReachBackupThatSpeaksOnlyHttp2(String mode, String options, boolean usesHttp2) throws IOException {
        ControllerConfig config =
                config("  web: {bind: ':10090', backup: dc2, mode: %s, server_options: '%s'}".formatted(mode, options));

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(text).contains(" backup id " + ConfigRenderer.BACKUP_ID + (usesHttp2 ? " proto h2\n" : "\n"));
        assertThat(Rendering.validate(config, text)).as(text).isNull();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "server_options: proto h2, backend: [http-reuse always]",
                "backend: [http-reuse always, default-server proto h2]"
            })
    void usesHttp1ToReachBackupIfConnectionsAreAlwaysReused(String settings) throws IOException {
        ControllerConfig config = config("  web: {bind: ':10090', backup: dc2, %s}".formatted(settings));

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(text).contains(" backup id " + ConfigRenderer.BACKUP_ID + " proto h1\n");
        assertThat(Rendering.validate(config, text)).as(text).isNull();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    ''                  | check: {path: /}, backend: [404]
                    ''                  | backend: [option httpchk, 404]
                    ''                  | backend: [404, option httpchk]
                    ''                  | backend: [option tcp-check, 404]
                    ''                  | backend: [404]
                    option httpchk, 404 | ''
                    option httpchk, 404 | check: {path: /}
                    option httpchk, 404 | backend: [option httpchk GET /]
                    option httpchk, 404 | backend: [http-check expect status 200]
                    option httpchk, 404 | backend: [option mysql-check]
                    option httpchk      | backend: [404]
                    404                 | check: {path: /}
                    404                 | ''
                    default-server check agent-check agent-port 1 observe layer4 slowstart 1m | ''
                    ''                  | split: [{tags: a, percent: 0}], backend: [default-server check maxconn 1]
                    """)
    void linksToBackupWhateverTheCheckOfTheService(String defaults, String settings) throws IOException {
        String text = """
                haproxy: {config: haproxy.cfg, binary: "%%s", defaults: [%s]}
                services: {web: {backup: spare, %s}, other: {backup: spare}, spare: {bind: ':80'}}
                """.formatted(defaults, settings).replace("404", "http-check disable-on-404");
        ControllerConfig config =
                ConfigReader.parse(directory.resolve("in.yaml"), text.formatted(RealHaproxy.binary()));

        assertThat(ConfigFile.validationError(config)).isNull();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    maxconn 100      | ''          | ''            | 401    | 100   | 200
                    maxconn 100      | maxconn 30  | ''            | 121    | 30    | 60
                    maxconn 100      | maxconn 30  | maxconn 10    | 100    | 10    | 59
                    maxconn 100 # c  | ''          | maxconn 900   | 2001   | 900   | 1000
                    maxconn 90000    | ''          | ''            | 311073 | 90000 | 155536
                    maxconn "${N-9}" | ''          | ''            |        |       |
                    daemon           | ''          | ''            |        |       |
                    """)
    void reservesConnectionsForLinks(
            String global, String defaults, String own, Integer total, Integer frontend, Integer link)
            throws IOException {
        Files.writeString(directory.resolve("t"), """
                global
                    %s
                    strict-limits
                defaults
                    %s
                listen web
                    bind :10087
                    @servers web
                frontend www
                    bind :10088
                    %s
                """.formatted(global, defaults, own));
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                haproxy: {config: haproxy.cfg, template: t}
                services: {web: {backup: spare}, spare: {mode: tcp}}
                """);

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        Map<String, String> frontends = ConfigTemplate.frontendSettings(text);
        assertThat(limit(String.join("\n", new ConfigTemplate(text).global()))).isEqualTo(total);
        assertThat(limit(frontends.get("www"))).isEqualTo(frontend);
        assertThat(limit(frontends.get("spare:standby"))).isEqualTo(link);
        boolean isRaised = !text.contains("global\n    " + global);
        assertThat(text).containsOnlyOnce("strict-limits").contains(isRaised ? "no strict-limits" : "  strict-limits");
        assertThat(Rendering.validate(config, text)).as(text).isNull();
    }

    @ParameterizedTest
    @CsvSource({"defaults, '', 100", "defaults, maxconn 30, 30", "defaults b, '', 100", "defaults b from a, '', 50"})
    void limitsFrontendOfLaterFileThroughDefaults(String header, String line, int expected) throws IOException {
        String later = "frontend www\n    bind :10088\n    default_backend web\n";
        Files.writeString(directory.resolve("later.cfg"), later);
        Files.writeString(directory.resolve("t"), """
                defaults a
                    maxconn 50
                %s
                    %s
                    @defaults
                """.formatted(header, line));
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                haproxy: {config: haproxy.cfg, files: [haproxy.cfg, later.cfg], template: t, max_connections: 100}
                services: {web: {backup: spare}, spare: {}}
                """);

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(limit(ConfigTemplate.frontendSettings(text + later).get("www")))
                .isEqualTo(expected);
        assertThat(Rendering.validate(config, text)).as(text).isNull();
    }

    private static Integer limit(String settings) {
        return BackendSection.of(settings)
                .last("maxconn")
                .filter(line -> line.matches("maxconn \\d+"))
                .map(line -> Integer.valueOf(line.split(" ")[1]))
                .orElse(null);
    }

    @ParameterizedTest
    @CsvSource({"'', true", "timeout server 1h, true", "http-request deny, false", "use-server spare if TRUE, false"})
    void addsQueueRuleUnlessTemplateHasLaterRule(String line, boolean hasRule) throws IOException {
        Files.writeString(directory.resolve("t"), """
                global
                    zero-warning
                defaults
                    @defaults
                @backend web
                    %s
                """.formatted(line));
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                haproxy: {config: haproxy.cfg, template: t, binary: "%s"}
                services: {web: {bind: ':10087', backup: spare}, spare: {}}
                """.formatted(RealHaproxy.binary()));

        assertThat(Rendering.render(new ConfigRenderer(config), 1, Map.of()).contains("{ queue gt 0 }"))
                .isEqualTo(hasRule);
        assertThat(ConfigFile.validationError(config)).isNull();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    false | mode: tcp  | ""               | true
                    true  | mode: tcp  | ""               | false
                    true  | mode: http | ", bind: ':81'"  | false
                    true  | mode: tcp  | ", bind: ':81'"  | true
                    """, quoteCharacter = '"')
    void startsBackupUncheckedUnlessItHasOwnTcpClients(boolean isBackup, String mode, String bind, boolean startsDown) {
        ControllerConfig config = config("  web: {bind: ':80', %s%s}\n  spare: {check: {path: /}, %s%s}"
                .formatted(mode, isBackup ? ", backup: spare" : "", mode, bind));

        Structure structure = new ConfigRenderer(config).structure(Map.of());

        assertThat(structure.backends().get("spare").check().startsDown()).isEqualTo(startsDown);
    }

    @ParameterizedTest
    @CsvSource({"'', maxconn 200, maxconn 4096", "maxconn 500, '', maxconn 500"})
    void limitsFrontendsUnlessSectionOfDefaultsHasOwnLimit(String first, String second, String limit)
            throws IOException {
        Files.writeString(directory.resolve("haproxy.tmpl"), """
                defaults
                    %s
                    @defaults
                frontend www
                    bind :10087
                defaults later
                    %s
                """.formatted(first, second));
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                        haproxy: {config: haproxy.cfg, template: haproxy.tmpl, max_connections: 4096}
                        services: {web: {backup: spare}, spare: {}}
                        """);

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(BackendSection.of(ConfigTemplate.frontendSettings(text).get("www"))
                        .last("maxconn"))
                .contains(limit);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            true  | use_backend web if { path /a }
            true  | use_backend be_%[path,field(2,/)]
            true  | acl url url_beg /a
            false | use_backend base if { hdr(Canary) true }
            false | acl url hdr(host) a
            """)
    void guardsParentSegmentsOnlyIfOwnRuleTestsPath(boolean isGuarded, String rule) throws IOException {
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                        haproxy: {config: haproxy.cfg}
                        frontends: {www: {bind: ':80', frontend: ['%s', default_backend web]}}
                        services: {web: {}, base: {}}
                        """.formatted(rule));

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(text.contains("path_reg")).isEqualTo(isGuarded);
    }

    @Test
    void repeatsOnlyRulesWhoseEffectDoesNotReachBackupDatacenter() {
        ControllerConfig config = config("""
                  web: {bind: ':80', backup: dc2, backend: [http-request set-timeout server 1h, http-request deny]}
                  near: {bind: ':81', backup: spare}
                  spare: {backend: [http-request deny]}
                """);

        assertThat(Rendering.render(new ConfigRenderer(config), 1, Map.of()))
                .containsOnlyOnce("http-request allow")
                .containsSubsequence("\nbackend web-dc2\n", "set-timeout", "http-request allow", "http-request deny");
    }

    @ParameterizedTest
    @CsvSource({"http-request deny if METH_POST, false", "http-response deny, true", "timeout server 1h, true"})
    void skipsNoRuleThatTemplateAddsToBackupDatacenter(String line, boolean skipsRequestRules) throws IOException {
        Files.writeString(directory.resolve("t"), "@backend web-dc2\n  " + line);
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                haproxy: {config: haproxy.cfg, template: t}
                services: {web: {backup: dc2, backend: [http-request del-header A]}}
                """);

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        assertThat(text.contains("http-request allow")).as(text).isEqualTo(skipsRequestRules);
    }

    @Test
    void versionDependsOnlyOnStructure() {
        var renderer = new ConfigRenderer(config("  web: {bind: ':80'}\n"));
        long version = renderer.structure(Map.of("web", 8)).version();
        assertThat(new ConfigRenderer(config("  web: {bind: ':80'}\n"))
                        .structure(Map.of("web", 8))
                        .version())
                .isEqualTo(version);
        assertThat(renderer.structure(Map.of("web", 16)).version()).isNotEqualTo(version);
        assertThat(new ConfigRenderer(config("  web: {bind: ':81'}\n"))
                        .structure(Map.of("web", 8))
                        .version())
                .isNotEqualTo(version);
    }

    /**
     * Two HAProxy instances must map the same hash to the same backend address, even if they have assigned different
     * server IDs to that address.
     */
    @Test
    void consistentHashUsesAddressFromHaproxy3() {
        ControllerConfig config = config("  web: {bind: ':80', backend: [hash-type consistent]}\n");
        assertThat(Rendering.render(new ConfigRenderer(config, Version.parse("3.0.11")), 1, singleInstance("web")))
                .contains(" weight 1 hash-key addr-port check ");
        assertThat(Rendering.render(new ConfigRenderer(config, Version.parse("2.8.12")), 1, singleInstance("web")))
                .doesNotContain("hash-key");
    }

    @Test
    void keepsHashKeyOfDefaultServer() {
        ControllerConfig config = config("  web: {backend: [hash-type consistent, default-server hash-key addr]}\n");
        var renderer = new ConfigRenderer(config, Version.parse("3.0.11"));
        assertThat(Rendering.render(renderer, 1, singleInstance("web"))).doesNotContain("addr-port");
    }

    private static Map<String, List<Optional<DesiredServer>>> singleInstance(String key) {
        return Map.of(key, List.of(instance("10.0.0.1", 80, 1, false)));
    }

    /** Only a frontend in which the user wrote no line, including its backends, may forward. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    ''                                  | defaults;@defaults;listen other;mode tcp | true
                    ''                                  | defaults;@defaults;option forwardfor     | false
                    ''                                  | backend web;mode http;@servers web       | false
                    ''                                  | @backend web;http-request deny           | false
                    mode: tcp                           | ''                                       | false
                    backend: [retries 1]                | ''                                       | false
                    frontend: [http-request deny]       | ''                                       | false
                    server_options: send-proxy-v2-ssl   | ''                                       | false
                    balance: hash ssl_fc_sni            | ''                                       | false
                    balance: leastconn                  | ''                                       | true
                    """)
    void forwardsOnlyWhereEveryLineIsGenerated(String setting, String template, boolean forwards) throws IOException {
        Files.writeString(directory.resolve("t"), template.replace(';', '\n'));
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {template: t}\nservices: {web: {bind: ':80', %s}}".formatted(setting));
        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());
        assertThat(text.contains("idle-close-on-response")).isEqualTo(forwards);
        assertThat(text.contains("use-server")).isEqualTo(forwards);
    }

    /** An old worker has the first configuration, and the current worker the second. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    a: {bind: ':80'}                        | b: {bind: ':80', balance: leastconn}                  | true
                    a: {bind: [':80', ':81']}               | a: {bind: [':81', ':80']}                             | true
                    a: {bind: ':80 interface eth0'}         | a: {bind: ':80 interface eth1'}                       | false
                    a: {bind: ':80 namespace outer'}        | a: {bind: ':80'}                                      | false
                    a: {bind: '[::]:80 v4v6'}               | a: {bind: '[::]:80 v6only'}                           | false
                    a: {bind: [':80', ':81']}               | a: {bind: ':80'}                                      | false
                    a: {bind: ':80'}                        | a: {bind: ':80', tls: {certificate: c}}               | false
                    a: {bind: ':80', tls: {certificate: c}} | a: {bind: ':80', tls: {certificate: c, client_ca: d}} | false
                    """)
    void forwardsOnlyToFrontendThatAcceptsTheSameClients(String old, String current, boolean forwards) {
        List<Path> before = new ConfigRenderer(config("  " + old)).sockets();
        List<Path> after = new ConfigRenderer(config("  " + current)).sockets();
        assertThat(before.equals(after)).isEqualTo(forwards);
    }

    @Test
    void frontendsOnOnePortAndDifferentInterfacesHaveTheirOwnSockets() {
        ControllerConfig config = config("  a: {bind: ':80 interface eth0'}\n  b: {bind: ':80 interface eth1'}");
        assertThat(new ConfigRenderer(config).sockets()).hasSize(3).doesNotHaveDuplicates();
    }

    /** A client that can register a published service could otherwise search for a name that shares a socket. */
    @Test
    void manyNamesHaveDifferentSockets() {
        var global = new GlobalSection(config("  web: {}").haproxy(), new ConfigTemplate(""), "");
        int names = 300_000;
        Stream<String> sockets = IntStream.range(0, names).mapToObj(i -> global.internalAddress("s" + i));
        assertThat(sockets.distinct().count()).isEqualTo(names);
    }

    /** Containers can have the same configuration path and addresses, and share a volume for their sockets. */
    @Test
    void loadBalancersWithOneSocketDirectoryHaveTheirOwnSockets() {
        String text = "haproxy: {socket: %s}\nservices: {web: {bind: ':80', backup: dc2}}";
        List<Path> sockets = Stream.of("a.sock", "b.sock")
                .map(socket -> ConfigReader.parse(directory.resolve("in.yaml"), text.formatted(socket)))
                .flatMap(config -> new ConfigRenderer(config).sockets().stream())
                .toList();
        assertThat(sockets).hasSize(8).doesNotHaveDuplicates();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    agent-check    | ''             | ''             | true
                    ''             | no-agent-check | ''             | false
                    agent-check    | no-agent-check | ''             | false
                    no-agent-check | agent-check    | ''             | true
                    ''             | ''             | agent-check    | false
                    agent-check    | ''             | no-agent-check | true
                    ''             | crt agent-check.pem | ''        | false
                    """)
    void usesAgentWeightOnlyIfLastOptionOfTheServersEnablesAgentCheck(
            String before, String own, String after, boolean hasAgent) throws IOException {
        Files.writeString(
                directory.resolve("t"),
                "backend web\ndefault-server %s\n@servers web\ndefault-server %s\n".formatted(before, after));
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {template: t}\nservices: {web: {server_options: '%s'}}".formatted(own));
        String text = Rendering.render(new ConfigRenderer(config), 1, singleInstance("web"));
        assertThat(text.contains(" weight 100 ")).isEqualTo(hasAgent);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    quiet        | mode: http                                           | 1
                    quiet        | mode: tcp, backup: dc2                               | 1
                    quiet        | mode: tcp, backend: [stick-table type ip size 1k]    | 1
                    quiet        | mode: tcp                                            | 0
                    chroot /     | mode: http                                           | 1
                    chroot /jail | mode: http                                           | 0
                    """)
    void disablesDefaultJailOnlyForInternalSockets(String global, String settings, int lines) {
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {global: [%s]}\nservices: {web: {bind: ':80', %s}}".formatted(global, settings));

        assertThat(Rendering.render(new ConfigRenderer(config), 1, Map.of()).lines())
                .filteredOn("    chroot /"::equals)
                .hasSize(lines);
    }

    @ParameterizedTest
    @ValueSource(strings = {"chroot /", "chroot \"/\""})
    void treatsRootDirectoryAsNoChroot(String line) {
        String text = "haproxy: {global: ['%s']}\nservices: {web: {backend: [stick-table type ip size 1k], backup: b}}";
        var with = new ConfigRenderer(ConfigReader.parse(directory.resolve("in.yaml"), text.formatted(line)));
        var without = new ConfigRenderer(ConfigReader.parse(directory.resolve("in.yaml"), text.formatted("quiet")));

        assertThat(Rendering.render(with, 1, Map.of()).replace(line, "quiet"))
                .contains("peers " + StickTables.PEERS)
                .isEqualTo(Rendering.render(without, 1, Map.of())
                        .replace(".if version_atleast(3.5)\n    chroot /\n.endif\n", ""));
    }

    @ParameterizedTest
    @CsvSource({
        "chroot /jail,  quiet,                               /jail/,  /",
        "chroot /jail/, unix-bind prefix /jail/,             unix@,   /",
        "chroot /jail,  unix-bind mode 660 prefix /jail/a/b, unix@,   /a/b",
        "quiet,         unix-bind prefix /run/a/,            unix@,   /run/a/"
    })
    void connectsToInternalSocketWhereHaproxyBindsIt(String chroot, String prefix, String bound, String connected) {
        assertThat(global(chroot + ", " + prefix))
                .contains("bind " + bound + "registry-", "forward:web:in unix@" + connected + "registry-");
    }

    @Test
    void rejectsBindPrefixOutsideChrootOnlyIfThereAreInternalSockets() {
        String text = "haproxy: {global: [chroot /jail, unix-bind prefix /jail2/]}\nservices: {w: {bind: ':80', %s}}";
        Path file = directory.resolve("in.yaml");

        assertThat(new ConfigRenderer(ConfigReader.parse(file, text.formatted("mode: tcp"))).sockets())
                .hasSize(1);
        assertThatThrownBy(new ConfigRenderer(ConfigReader.parse(file, text.formatted("mode: http")))::sockets)
                .hasMessageContaining("unix-bind prefix");
    }

    /** A long-lived connection must not keep an old worker running forever. */
    @Test
    void limitsLifetimeOfOldWorkersByDefault() {
        assertThat(global("")).containsOnlyOnce("hard-stop-after 1h\n");
        assertThat(global("hard-stop-after 10m")).containsOnlyOnce("hard-stop-after 10m\n");
        assertThat(global("hard-stop-after 10m")).doesNotContain("1h");
        assertThat(global("mworker-max-reloads 5")).doesNotContain("hard-stop-after");
    }

    /**
     * The user's global directives take precedence, so that an existing HAProxy installation keeps its limits and
     * socket permissions when it is migrated to registry-haproxy.
     */
    @Test
    void userGlobalDirectivesOverrideDefaults() throws IOException {
        Files.writeString(directory.resolve("haproxy.tmpl"), """
                global
                    maxconn 20000
                    stats socket /run/a.sock mode 660  level admin
                    stats timeout 2m
                    server-state-file own
                    server-state-base /var/lib/haproxy
                defaults
                    mode http
                    timeout connect 5s
                    timeout client 50s
                    timeout server 50s
                listen http-in
                    bind :10087
                    @servers http-in
                """);
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                        haproxy: {config: haproxy.cfg, template: haproxy.tmpl, socket: /run/a.sock, state_file: /s}
                        services: {http-in: {service: web}}
                        """);
        String text = Rendering.render(
                new ConfigRenderer(config), 1, Map.of("http-in", List.of(instance("10.0.0.1", 80, 1, false))));
        assertThat(text)
                .containsOnlyOnce("    maxconn")
                .containsOnlyOnce("stats socket")
                .containsOnlyOnce("stats timeout")
                .contains("    server-state-file-name /s.", "    server srv1 10.0.0.1:80 ");
        assertThat(Rendering.validate(config, text)).isNull();
        assertThat(global("maxconn 10")).containsOnlyOnce("    maxconn");
        assertThat(global("stats socket /run/haproxy/admin.sock mode 660"))
                .as("socket without admin level")
                .contains("stats socket /run/haproxy/admin.sock.admin mode 600 level admin");
    }

    /**
     * The generated file must be validated together with the other files that HAProxy loads. This test uses the layout
     * of Red Hat's systemd unit, which loads a main file and a {@code conf.d} directory. The generated file is written
     * to that directory.
     */
    @Test
    void validatesTogetherWithOtherConfigFiles() throws IOException {
        Files.writeString(directory.resolve("haproxy.cfg"), """
                defaults
                    mode http
                    timeout connect 5s
                    timeout client 50s
                    timeout server 50s
                frontend site
                    bind :10088
                    default_backend web
                """);
        Files.writeString(
                directory.resolve("web.tmpl"),
                "# für alle\r\nbackend web\r\n    @servers web\r\n",
                StandardCharsets.ISO_8859_1);
        Path confDirectory = Files.createDirectory(directory.resolve("conf.d"));
        Files.writeString(confDirectory.resolve("web.cfg"), "an earlier version");
        Files.writeString(confDirectory.resolve("web.cfg.orig"), "not read");
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                        haproxy:
                          config: conf.d/web.cfg
                          files: [haproxy.cfg, conf.d]
                          template: web.tmpl
                          binary: "%s"
                        services: {web: {}}
                        """.formatted(RealHaproxy.binary()));

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of("web", List.of(Optional.empty())));
        assertThat(Rendering.validate(config, text)).isNull();
        assertThat(Rendering.validate(config, "\n" + text.replace("disabled", "nothing")))
                .startsWith("haproxy -c: \"server srv1 127.0.0.1:1 id 1 weight 1 nothing check")
                .contains("unknown keyword 'nothing'")
                .doesNotContain(".check");
    }

    @ParameterizedTest
    @CsvSource({
        "'', default-path config, page, later-page",
        "'', default-path parent, own/page, later/later-page",
        "default-path config, '', page, later-page"
    })
    void validatesRelativePathsFromTheDirectoryOfEachFile(String earlier, String own, String page, String laterPage)
            throws IOException {
        String rule = "http-request return content-type text/plain file ";
        Files.writeString(directory.resolve("earlier.cfg"), "global\n" + earlier + "\n");
        Files.writeString(Files.createDirectory(directory.resolve("own")).resolve("page"), "x");
        Files.writeString(Files.createDirectory(directory.resolve("later")).resolve("later-page"), "x");
        Files.writeString(directory.resolve("later/a.cfg"), "backend later\nmode http\n" + rule + laterPage + "\n");
        ControllerConfig config =
                ConfigReader.parse(directory.resolve("in.yaml"), """
                haproxy: {config: own/a.cfg, files: [earlier.cfg, own, later], binary: "%s", global: [%s]}
                services: {web: {bind: ':80', backend: [%s]}}
                """.formatted(RealHaproxy.binary(), own, rule + page));

        assertThat(ConfigFile.validationError(config)).isNull();
        Files.delete(directory.resolve("own/page"));
        assertThat(ConfigFile.validationError(config)).contains(rule + page);
    }

    /** Otherwise, a change to a CA file with such a path is not detected. */
    @Test
    void readsOtherFilesAsUtf8AndToleratesInvalidBytes() throws IOException {
        String section = "frontend site\n    bind :443 ssl ca-file /etc/büro.pem\n";
        Path own = Files.writeString(directory.resolve("own.cfg"), "# Büro\n", StandardCharsets.ISO_8859_1);
        Files.writeString(own, section, StandardOpenOption.APPEND);
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {config: web.cfg, files: [own.cfg, web.cfg]}\nservices: {web: {}}\n");

        assertThat(new ConfigRenderer(config).otherFiles()).contains(section);
    }

    private String global(String line) {
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {global: [%s]}\nservices: {web: {bind: ':80'}}\n".formatted(line));
        return Rendering.render(new ConfigRenderer(config), 1, Map.of());
    }

    /** HAProxy must accept the configuration generated for these services without a warning. */
    @Test
    void haproxyAcceptsAllGeneratedDirectives() throws IOException {
        ControllerConfig config = config("""
                          web:
                            bind: [":10080", "[::1]:10081"]
                            balance: leastconn
                            check: {path: "/health?x=1&y=$z", method: HEAD, host: "example.org:80", expect: "200-299,404"}
                            server_options: maxconn 100 slowstart 5s
                            frontend: ["option forwardfor", "http-request set-header X-A 'b c'"]
                            backend: ["http-reuse safe"]
                          plain: {bind: ":10082", check: {type: tcp}}
                          unchecked: {bind: ":10083", check: {type: none}}
                          db: {bind: ":10084", mode: tcp, balance: source}
                          probed: {bind: ":10085", mode: tcp, check: {type: http, path: /up}}
                          random: {bind: ":10086", balance: random, split: [{tags: a, percent: 0}]}
                          hashed: {bind: ":10087", balance: "hdr(user)", frontend: [tcp-request connection accept], backend: [tcp-request content accept]}
                        """);
        Map<String, List<Optional<DesiredServer>>> slots = new LinkedHashMap<>();
        config.services()
                .forEach(service -> slots.put(
                        service.key(),
                        List.of(
                                instance("10.0.0.1", 65535, 256, false),
                                instance("fd00::1", 1, 0, true),
                                Optional.empty())));
        String text = Rendering.render(new ConfigRenderer(config), 281474976710655L, slots);
        assertThat(Rendering.validate(config, text)).as(text).isNull();
        Path state = Files.writeString(directory.resolve("state"), "1\n");
        Path file = Files.writeString(
                directory.resolve("all.cfg"), text.replaceAll("server-state-file \\S+", "server-state-file " + state));
        Process strict = new ProcessBuilder(RealHaproxy.binary(), "-dW", "-W", "-c", "-f", file.toString())
                .redirectErrorStream(true)
                .start();
        assertThat(new String(strict.getInputStream().readAllBytes(), StandardCharsets.UTF_8))
                .doesNotContain("[WARNING]", "[ALERT]");
    }

    @Test
    void reportsUnsupportedHaproxyVersion() throws IOException {
        Path old = Files.writeString(
                directory.resolve("haproxy"), "#!/bin/sh\necho 'HA-Proxy version 2.2.9-2 2021/02/06'\n[ $1 = -v ]\n");
        assertThat(old.toFile().setExecutable(true)).isTrue();
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"), "haproxy: {binary: %s}\nservices: {web: {bind: ':80'}}\n".formatted(old));
        assertThat(new ConfigFile(config.haproxy()).validate("", directory.resolve("c")))
                .isEqualTo(old + " is HAProxy 2.2.9, but 2.6 or later is required");
    }

    @Test
    @Timeout(60)
    void killsValidationThatHangsWithItsOutputOpen() throws IOException {
        Path hanging = Files.writeString(directory.resolve("haproxy"), "#!/bin/sh\nexec tail -f \"$0\"\n");
        assertThat(hanging.toFile().setExecutable(true)).isTrue();
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {binary: %s}\nservices: {web: {bind: ':80'}}\n".formatted(hanging));
        Path candidate = directory.resolve("candidate.cfg");

        String error = new ConfigFile(config.haproxy(), Duration.ofMillis(100)).validate("", candidate);

        assertThat(error).isEqualTo("haproxy -c timed out");
        assertThat(candidate).doesNotExist();
        await().until(() -> ProcessHandle.current()
                .children()
                .flatMap(child -> child.info().commandLine().stream())
                .noneMatch(command -> command.contains(hanging.toString())));
    }
}
