package registry.consul;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.server.TestServer;
import registry.server.acl.AclTables;
import registry.server.acl.PolicyTemplates;
import registry.server.config.AclConfig;
import tools.jackson.databind.JsonNode;

/** Restores exports in a real Consul, which panics if it cannot load a row. */
@Tag("verify")
class ExportRestoreTest {
    private static final String ROOT = ConsulServer.ROOT;
    private static final String AUTHORIZE = "/v1/internal/acl/authorize";

    @TempDir
    private Path dir;

    @AutoClose
    private TestServer test;

    @AutoClose
    private ConsulServer consul;

    @BeforeEach
    void start() throws Exception {
        consul = new ConsulServer(dir, DefaultPolicy.DENY);
        test = new TestServer(dir, AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement(ROOT)).as(ROOT);
        await().until(() -> AclTables.isInitialized(test.state(), ROOT));
    }

    /** Restores the registry's state in Consul, and returns the warnings of the export. */
    private List<String> rollBack() throws Exception {
        Path file = dir.resolve("back.snap");
        List<String> warnings = ConsulExport.write(new ByteArrayInputStream(ConsulFiles.save(test)), file);
        consul.awaitReady();
        try {
            consul.restoreSnapshot(file);
        } catch (IOException e) {
            throw new AssertionError(Files.readString(dir.resolve("consul.log")), e);
        }
        return warnings;
    }

    private JsonNode write(String route, String json) {
        return test.write(route, "", Json.tree(json.getBytes(UTF_8)));
    }

    private JsonNode read(String path) throws Exception {
        return consul.call("GET", path, ROOT, Map.of());
    }

    @Test
    void keepsPermissionsOfEveryTemplatedPolicy() throws Exception {
        List<String> secrets = new ArrayList<>();
        for (String template : PolicyTemplates.all().keySet()) {
            for (String datacenters : List.of("[]", "[\"dc1\"]", "[\"dc2\"]")) {
                String grants = """
                        "TemplatedPolicies": [{"TemplateName": "%s", "TemplateVariables": {"Name": "web"},
                                               "Datacenters": %s}]
                        """.formatted(template, datacenters);
                String role = "role" + secrets.size();
                write("PUT /v1/acl/role", "{\"Name\": \"%s\", %s}".formatted(role, grants));
                for (String body : List.of(grants, "\"Roles\": [{\"Name\": \"%s\"}]".formatted(role))) {
                    secrets.add(write("PUT /v1/acl/token", "{" + body + "}")
                            .path("SecretID")
                            .asString());
                }
            }
        }
        List<Map<String, String>> probes = new ArrayList<>();
        for (String resource : List.of("acl", "agent", "key", "node", "query", "service", "session")) {
            for (String name : List.of("web", "db", "registry-haproxy/a")) {
                for (String access : List.of("read", "write")) {
                    probes.add(Map.of("Resource", resource, "Segment", name, "Access", access));
                }
            }
        }

        assertThat(rollBack()).isEmpty();

        List<String> all = new ArrayList<>();
        for (String secret : secrets) {
            List<String> expected =
                    test.as(secret).write("POST " + AUTHORIZE, "", probes).findValuesAsString("Allow");
            assertThat(consul.call("POST", AUTHORIZE, secret, probes).findValuesAsString("Allow"))
                    .isEqualTo(expected);
            all.addAll(expected);
        }
        assertThat(all).contains("true", "false");
    }

    @Test
    void keepsMeaningOfQueriesThatUseNewerSyntax() throws Exception {
        write("POST /v1/query", """
                {"Name": "geo-", "Service": {"Service": "${match(2)}", "Failover": {"Targets": [{"Datacenter": "dc2"}]}},
                 "Template": {"Type": "name_prefix_match", "Regexp": "^(?<a>geo-)\\\\(?<?[(?<]?(?<b>.*)(?:\\\\Q(?<\\\\E)?$"}}
                """);

        assertThat(rollBack()).isEmpty();

        JsonNode service = read("/v1/query/geo-Pweb/explain").at("/Query/Service");
        assertThat(service.path("Service").asString()).isEqualTo("Pweb");
        assertThat(service.at("/Failover/Datacenters")).hasToString("[\"dc2\"]");
    }

    @Test
    void keepsEachTemplateOrNamesItInWarning() throws Exception {
        List<String> regexps = List.of(
                "(a{40}){40}", "(a{3}){3}", "\\p{Greek}\\pL\\P{^Lu}", "\\p{Toto}", "\\p{Yezidi}", "(?U)(?<x1>a)");
        List<String> texts = List.of(
                "$$${oops",
                "$${oops",
                "a$",
                "${ match( 9 ) }",
                "${match(09)}",
                "${match(-1)}",
                "${\u2003name.full}",
                "\uFFFD",
                "}\"\\");
        List<String> names = new ArrayList<>();
        regexps.forEach(regexp -> createTemplate(names, regexp, "web"));
        texts.forEach(text -> createTemplate(names, "", text));

        List<String> warnings = rollBack();

        List<String> restored = read("/v1/query").findValuesAsString("Name");
        assertThat(restored).hasSizeGreaterThanOrEqualTo(8);
        assertThat(names)
                .allMatch(name ->
                        restored.contains(name) != warnings.stream().anyMatch(text -> text.contains('"' + name + '"')));
    }

    /** Creates a template and adds its name to the list, unless the registry rejects it. */
    private void createTemplate(List<String> names, String regexp, String service) {
        String name = "q" + names.size() + "-";
        var template = Map.of("Type", "name_prefix_match", "Regexp", regexp);
        try {
            test.write(
                    "POST /v1/query",
                    "",
                    Map.of("Name", name, "Template", template, "Service", Map.of("Service", service)));
            names.add(name);
        } catch (ApiException e) {
            assertThat(e.text()).contains("failed compiling template");
        }
    }

    @Test
    void restoresRowsThatConsulWouldNotHaveAccepted() throws Exception {
        test.put("old", "1");
        test.kv(KvWrite.Verb.DELETE_TREE, "", "", 0, 0);
        test.put("new", "2");
        test.register("""
                {"Node": "n", "Address": "10.0.0.1", "NodeMeta": {"": "a"}, "TaggedAddresses": {"": ""},
                 "Service": {"Service": "web", "Port": -1, "Kind": "connect-proxy", "Tags": [""],
                   "Connect": {"Native": "yes", "SidecarService": 1},
                   "Proxy": {"DestinationServiceName": "db", "LocalServicePort": "80", "Config": [1], "Mode": 1,
                     "Upstreams": [{"DestinationName": "a", "LocalBindPort": 1.5}, "b"], "Expose": {"Paths": {"a": 1}}}},
                 "Check": {"CheckID": "c", "Status": "odd", "Definition": {"OutputMaxSize": -1, "Interval": "-1s"}}}
                """);

        assertThat(rollBack()).singleElement().asString().contains("Proxy.LocalServicePort", "service web on node n");

        assertThat(read("/v1/kv/?keys")).hasToString("[\"new\"]");
        JsonNode proxy = read("/v1/catalog/service/web").at("/0/ServiceProxy");
        assertThat(proxy.path("DestinationServiceName").asString()).isEqualTo("db");
        assertThat(proxy.path("Upstreams").findValuesAsString("DestinationName"))
                .containsExactly("a");
    }
}
