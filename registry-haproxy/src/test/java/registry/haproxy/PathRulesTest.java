package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.InstanceOfAssertFactories.STRING;
import static org.assertj.core.api.SoftAssertions.assertSoftly;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.module.ModuleDescriptor.Version;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.reconcile.Configurations;
import registry.haproxy.runtime.HaproxyVersion;

/** Tests that no spelling of a path escapes a user's rule, and that other paths reach the instance unchanged. */
@Tag("verify")
final class PathRulesTest extends ControllerFixture {
    private static final String DENY = "http-request deny if { path_beg /admin/ }";

    private static final String STRIP = "http-request replace-path ^/v1(.*) \\1";
    private static final String CONDITIONAL_STRIP = STRIP + " if { path_beg /admin/ /v1/ }";

    private static final List<String> ESCAPING = List.of(
            "//admin/x",
            "/./admin/x",
            "/%61dmin/x",
            "/admin%2fx",
            "/%2Fadmin/x",
            "/%2e/admin/x",
            "/a/../admin/x",
            "/a/%2e%2E/admin/x",
            "/%61dmin/%zz%",
            "/%61dmin/%00",
            "/" + "/.".repeat(5000) + "/admin/x");

    private static final List<String> AMBIGUOUS = List.of("/a%2Fb", "/a//b", "/a/./b", "/%7Ea");
    private static final List<String> ORDINARY = List.of("/a%20b%C3%A9", "/100%", "/.well-known", "/a?b=//%2F/../");

    /** What a frontend does with the {@link #ESCAPING} and the {@link #AMBIGUOUS} paths. */
    private enum Rejects {
        NONE,
        ESCAPING,
        BOTH
    }

    private record Entrance(String name, int port, String host, Rejects rejects) {}

    private final List<Entrance> entrances = new ArrayList<>();
    private final StringBuilder services = new StringBuilder();
    private BackendServer backend;

    @BeforeEach
    void startBackend() throws IOException {
        backend = new BackendServer("one");
        registry.put("web", "w1", "127.0.0.1", backend.port());
    }

    @AfterEach
    void closeBackend() throws IOException {
        backend.close();
    }

    @Test
    void protectsRulesOfServiceWithOwnFrontend() throws Exception {
        bind("none", "backend: ['http-request set-header A %[path,length]', 'balance uri']", Rejects.NONE);
        bind("front", "frontend: ['" + DENY + "']", Rejects.ESCAPING);
        bind("back", "backend: ['" + DENY + "']", Rejects.ESCAPING);
        bind("named", "backend: ['acl a path -i -m beg /ADMIN/ # why', http-request deny if a]", Rejects.ESCAPING);
        bind("regex", "frontend: ['http-request deny if { path_reg ^/admin/ }']", Rejects.ESCAPING);
        bind("allow", "frontend: ['http-request allow if !{ path_beg /admin/ }', http-request deny]", Rejects.ESCAPING);
        bind("selects", "frontend: [use_backend back]", Rejects.ESCAPING);
        bind("main", "backup: back", Rejects.ESCAPING);
        bind("section", "slots: 2", Rejects.ESCAPING);
        bind("converter", "backend: ['http-request deny if { path,lower -m beg /admin/ }']", Rejects.BOTH);
        bind("base", "backend: ['http-request deny if { base_sub /admin/ }']", Rejects.BOTH);
        bind("variable", "frontend: ['http-request set-var(txn.p) path']", Rejects.BOTH);
        bind("rewrite", "frontend: ['http-request replace-path ^/v1(.*) \\1', '" + DENY + "']", Rejects.BOTH);
        bind("comment", "frontend: ['acl a path_beg /admin/#why', http-request deny if a]", Rejects.BOTH);
        // HAProxy 3.3 and later reject an empty argument. Earlier versions ignore the rest of the line.
        if (HaproxyVersion.ofBinary(RealHaproxy.binary()).orElseThrow().compareTo(Version.parse("3.3")) < 0) {
            bind("unset", "frontend: ['acl a path_beg /admin/ \"$UNSET\"', http-request deny if a]", Rejects.BOTH);
        }
        bind("opted-out", "allow_ambiguous_paths: true, frontend: ['" + DENY + "']", Rejects.NONE);
        Files.writeString(
                directory.resolve("template"),
                "defaults\n@defaults\nbackend section\n mode http\n " + DENY + "\n@servers section\n");

        start(configWith("template: template", services.toString()));

        verifyEntrances();
    }

    @Test
    void protectsOnlyServicesWithRulesInSharedFrontend() throws Exception {
        route("none", "slots: 2", Rejects.NONE);
        route("first", "backend: ['" + DENY + "']", Rejects.ESCAPING);
        route("second", "backend: ['" + DENY + "']", Rejects.ESCAPING);
        route("base", "backend: ['http-request deny if { base_sub /admin/ }']", Rejects.BOTH);
        route("opted-out", "allow_ambiguous_paths: true, backend: ['" + DENY + "']", Rejects.NONE);
        String frontends = shared("own", "default: none, frontend: ['" + DENY + "']", Rejects.ESCAPING)
                + shared("fallback", "default: first", Rejects.ESCAPING)
                + shared(
                        "open",
                        "default: first, allow_ambiguous_paths: true, frontend: ['" + DENY + "']",
                        Rejects.NONE);

        startWithFrontends(frontends);

        verifyEntrances();
    }

    @Test
    void ignoresRewriteForItsOwnConditionUnlessAnotherCanPrecedeIt() throws Exception {
        bind("front", lines("frontend", CONDITIONAL_STRIP), Rejects.ESCAPING);
        bind("back", lines("backend", CONDITIONAL_STRIP), Rejects.ESCAPING);
        bind("wildcard", lines("frontend", STRIP + " if { path_reg ^/admin/[^/] }"), Rejects.ESCAPING);
        bind("first", lines("backend", CONDITIONAL_STRIP, STRIP), Rejects.ESCAPING);
        bind(
                "sibling",
                lines("backend", CONDITIONAL_STRIP) + ", frontend: use_backend back if FALSE",
                Rejects.ESCAPING);
        route("routed", lines("backend", CONDITIONAL_STRIP), Rejects.ESCAPING);
        bind("second", lines("backend", STRIP, CONDITIONAL_STRIP), Rejects.BOTH);
        bind("twice", lines("backend", CONDITIONAL_STRIP, CONDITIONAL_STRIP), Rejects.BOTH);
        bind("after-front", lines("frontend", STRIP) + ", " + lines("backend", CONDITIONAL_STRIP), Rejects.BOTH);
        bind("before-backup", lines("backend", STRIP) + ", backup: back", Rejects.BOTH);
        bind("named", lines("backend", "acl a path_beg /admin/", STRIP + " if a"), Rejects.BOTH);
        bind("other-rule", lines("backend", CONDITIONAL_STRIP, DENY), Rejects.BOTH);
        bind("not-plain", lines("backend", STRIP + " if { url_beg /v1/ }"), Rejects.BOTH);
        String frontends = shared("rewrites", "default: back, " + lines("frontend", STRIP), Rejects.BOTH);

        startWithFrontends(frontends);

        verifyEntrances();
    }

    @Test
    void ignoresRewriteOfBackendOnlyForTestsOfFrontend() throws Exception {
        String strips = lines("backend", STRIP) + ", ";
        String select = "use_backend denies if { path_beg /admin/ }";
        bind("denies", strips + lines("frontend", DENY), Rejects.ESCAPING);
        bind("auth", strips + lines("frontend", "acl a path_beg /admin/", "http-request auth if a"), Rejects.ESCAPING);
        bind("regex", strips + lines("frontend", "http-request deny if { path_reg ^/admin/.* }"), Rejects.ESCAPING);
        bind("segments", strips + lines("frontend", "http-request deny if { path_reg ^/[^/]+/admin }"), Rejects.BOTH);
        bind("characters", strips + lines("frontend", "http-request deny if { path -m reg ^/../admin }"), Rejects.BOTH);
        bind("selects-late", lines("frontend", select, CONDITIONAL_STRIP), Rejects.BOTH);
        bind("acl-first", lines("frontend", "acl a path_beg /admin/", STRIP, "http-request deny if a"), Rejects.BOTH);
        bind("front-strips", lines("frontend", CONDITIONAL_STRIP) + ", " + lines("backend", DENY), Rejects.BOTH);
        route("plain", "slots: 2", Rejects.NONE);
        String frontends = shared("selects", "default: plain, " + lines("frontend", select), Rejects.ESCAPING);

        startWithFrontends(frontends);

        verifyEntrances();
    }

    @Test
    void ignoresNoRewriteIfRequestCanReachRuleWithoutItsGuards() throws Exception {
        String select = "use_backend own if { hdr(own) -m found }";
        bind("selects", lines("frontend", CONDITIONAL_STRIP, select), Rejects.BOTH);
        bind("harmless", lines("frontend", CONDITIONAL_STRIP, "use_backend empty if FALSE"), Rejects.ESCAPING);
        bind("strips", lines("backend", CONDITIONAL_STRIP), Rejects.ESCAPING);
        route("denies", lines("backend", DENY), Rejects.ESCAPING);
        String allow = lines("frontend", CONDITIONAL_STRIP, "http-request allow");
        String frontends = shared("allows", "default: denies, " + allow, Rejects.BOTH)
                + shared("diverts", "default: strips, " + lines("frontend", select), Rejects.BOTH);
        Files.writeString(
                directory.resolve("template"),
                "defaults\n@defaults\nbackend empty\n mode http\nbackend own\n mode http\n " + DENY + "\n");

        String text =
                text(services.toString()).replace("frontends:\n", "  template: template\nfrontends:\n" + frontends);
        start(ConfigReader.parse(directory.resolve("in.yaml"), text));

        verifyEntrances();
    }

    @Test
    void logsRuleThatRejectsEveryAmbiguousPathOnceForEachReading() throws Exception {
        route("logged", lines("backend", STRIP, DENY), Rejects.BOTH);
        Queue<String> messages = new ConcurrentLinkedQueue<>();
        var appender = new AppenderBase<ILoggingEvent>() {
            @Override
            protected void append(ILoggingEvent event) {
                messages.add(event.getFormattedMessage());
            }
        };
        var logger = (Logger) LoggerFactory.getLogger(Configurations.class);
        appender.start();
        logger.addAppender(appender);
        try {
            start(config(services.toString()));
            await().until(() -> isAccepted(entrances.getFirst(), "/"));
            // This many instances need more slots, and thus another rendering.
            for (int port = 20001; port <= 20040; port++) {
                registry.put("web", "w" + port, "127.0.0.1", port);
            }
            await().until(() -> serving("logged").size() > 40);
        } finally {
            logger.detachAppender(appender);
        }

        // The logger is shared with concurrent tests.
        assertThat(messages)
                .filteredOn(message -> message.contains("services.logged"))
                .singleElement(STRING)
                .contains("allow_ambiguous_paths", DENY, STRIP);
    }

    @Test
    void protectsRuleWithReservedCharacterBesideRuleOfAnotherKind() throws Exception {
        route("mixed", "backend: ['http-request deny if { path_beg /@admin } || { url_sub secret }']", Rejects.BOTH);
        Entrance entrance = entrances.getFirst();

        start(config(services.toString()));

        await().untilAsserted(
                        () -> assertThat(isAccepted(entrance, "/%40other")).isTrue());
        assertThat(isAccepted(entrance, "/%40admin")).isFalse();
    }

    @Test
    void rejectsOnlyOtherSpellingsOfPatternWithReservedCharacterOrEscape() throws Exception {
        List<String> rules = List.of(
                "set-header A b if { url_beg /@admin /x%40y /f(a,b)*+!&;=.c /q?a=b }",
                "set-header A b if { base_beg site/a:b }",
                "set-header A b if { path_beg /caf%C3%A9 /%C3%BC /%c3%bc }",
                "set-header A b if { path,lower -m beg /th%c3%a9: }",
                "set-header A b if { path,url_dec -m beg /@decoded } || { url_reg ^/[^:]+$ }");
        route("site", "backend: ['http-request " + String.join("', 'http-request ", rules) + "']", Rejects.BOTH);
        route(
                "rewrite",
                "backend: ['http-request replace-path ^/v1(.*) \\1', 'http-request deny if { path_beg /@admin }']",
                Rejects.BOTH);
        Entrance site = entrances.getFirst();
        Entrance rewrite = entrances.getLast();

        start(config(services.toString()));

        await().untilAsserted(() -> assertThat(entrances).allMatch(each -> isAccepted(each, "/")));
        assertThat("/%40admin /%40admin/@admin /x@y /f%28a,b)*+!&;=.c /a%3Ab /a%3ab /caf%c3%A9 /%C3%bc /TH%C3%A9%3A"
                        .split(" "))
                .noneMatch(path -> isAccepted(site, path));
        assertThat("/@admin /x%40y /f(a,b)*+!&;=.c /a:b /caf%C3%A9 /%C3%BC /%c3%bc /TH%C3%A9: /%40decoded".split(" "))
                .allMatch(path -> isAccepted(site, path));
        assertThat("/%40other /%40Admin /a%20b%c3%a9 /b%3Aa%3Db /?/%40admin".split(" "))
                .allMatch(path -> isAccepted(site, path));
        assertThat(httpGet(rewrite.port, rewrite.host, "/v1/%40admin")).startsWith("HTTP/1.1 400");
        assertThat(isAccepted(rewrite, "/%40other")).isTrue();
    }

    @Test
    void rejectsSpellingOfPatternOnlyWhereRuleLooksForIt() throws Exception {
        List<String> rules = List.of(
                "set-header A b if { url_beg /@ /$batch }",
                "set-header A b if { url_sub :admin/ }",
                "set-header A b if { path_sub %3b }",
                "set-header A b if { path_beg /$metadata }");
        route("site", "backend: ['http-request " + String.join("', 'http-request ", rules) + "']", Rejects.BOTH);
        Entrance site = entrances.getFirst();

        start(config(services.toString()));

        await().until(() -> isAccepted(site, "/"));
        assertThat("/%40bob /%24batch /a/%3Aadmin/ /a%3B /%24metadata".split(" "))
                .noneMatch(path -> isAccepted(site, path));
        assertThat("/@@view /users/%40bob /$batch /a/:admin/ /app;jsessionid=1 /a%3b /$metadata".split(" "))
                .allMatch(path -> isAccepted(site, path));
    }

    private static String lines(String key, String... lines) {
        return key + ": ['" + String.join("', '", lines) + "']";
    }

    private void startWithFrontends(String frontends) throws IOException {
        String text = text(services.toString()).replace("frontends:\n", "frontends:\n" + frontends);
        start(ConfigReader.parse(directory.resolve("in.yaml"), text));
    }

    private void bind(String key, String settings, Rejects rejects) {
        int port = RealHaproxy.freePort();
        services.append("%s: {service: web, bind: '127.0.0.1:%d', %s}\n".formatted(key, port, settings));
        entrances.add(new Entrance(key, port, "x", rejects));
    }

    private void route(String key, String settings, Rejects rejects) {
        services.append(
                "%1$s: {service: web, route: {frontend: entrance, hosts: %1$s}, %2$s}\n".formatted(key, settings));
        entrances.add(new Entrance(key, frontend, key, rejects));
    }

    private String shared(String key, String settings, Rejects rejects) {
        int port = RealHaproxy.freePort();
        entrances.add(new Entrance(key, port, "x", rejects));
        return "  %s: {bind: '127.0.0.1:%d', %s}\n".formatted(key, port, settings);
    }

    private void verifyEntrances() {
        for (Entrance entrance : entrances) {
            await().untilAsserted(() -> assertThat(isAccepted(entrance, "/")).isTrue());
        }
        assertSoftly(softly -> entrances.forEach(entrance -> {
            for (List<String> paths : List.of(ESCAPING, AMBIGUOUS, ORDINARY)) {
                List<String> accepted = paths.stream()
                        .filter(path -> isAccepted(entrance, path))
                        .toList();
                boolean isRejected = (paths.equals(ESCAPING) && entrance.rejects != Rejects.NONE)
                        || (paths.equals(AMBIGUOUS) && entrance.rejects == Rejects.BOTH);
                softly.assertThat(accepted).as(entrance.name).isEqualTo(isRejected ? List.of() : paths);
            }
            if (entrance.rejects != Rejects.NONE) {
                softly.assertThat(isAccepted(entrance, "admin/x"))
                        .as(entrance.name)
                        .isFalse();
            }
        }));
    }

    private boolean isAccepted(Entrance entrance, String path) {
        try {
            return httpGet(entrance.port, entrance.host, path).endsWith("one")
                    && backend.lastRequest().startsWith("GET " + path + " ");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
