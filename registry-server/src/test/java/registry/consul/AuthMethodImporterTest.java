package registry.consul;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.server.authmethod.AuthMethodTables.METHODS;
import static registry.server.authmethod.AuthMethodTables.RULES;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.AclToken;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.server.TestServer;
import registry.server.acl.AclTables;
import registry.server.authmethod.AuthMethod;
import registry.server.authmethod.BindingRule;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.state.Op;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;

class AuthMethodImporterTest {
    private static final String METHOD_ROWS = """
            [{"Name":"nomad","Type":"jwt","MaxTokenTTL":300000000000,"TokenLocality":"local","CreateIndex":5,"ModifyIndex":6,
              "Config":{"JWKSURL":"https://nomad/keys","boundissuer":"nomad","BoundAudiences":["consul.io"],
                        "ClaimMappings":{"nomad_service":"service"},"ClockSkewLeeway":"10s","OIDCDiscoveryURL":""}},
             {"Name":"k8s","Type":"kubernetes","Config":{"Host":"https://k8s"}}]
            """;
    private static final String RULE_ROWS = """
            [{"ID":"r1","AuthMethod":"nomad","Selector":"service in value","BindType":"service","BindName":"${value.service}","BindVars":null},
             {"ID":"r2","AuthMethod":"k8s","BindType":"service","BindName":"a"}]
            """;

    private final Map<String, Integer> skipped = new TreeMap<>();

    @TempDir
    private Path dir;

    @Test
    void skipsUnsupportedMethodWithItsRules() throws IOException {
        State state = withAuthMethods(State.empty());

        assertThat(state.table(RULES).rows().values())
                .extracting(BindingRule::id)
                .containsExactly("r1");
        assertThat(state.table(METHODS).rows()).containsOnlyKeys("nomad");
        AuthMethod method = state.get(METHODS, "nomad");
        assertThat(method.config().boundIssuer()).isEqualTo("nomad");
        assertThat(method.maxTokenTtl()).isEqualTo(Duration.ofMinutes(5));
        assertThat(skipped.values()).containsExactly(1);
    }

    @Test
    void methodsRulesAndTokensSurviveExportAndImport() throws Exception {
        ConsulState.Imported base = ConsulFiles.convert(ConsulFiles.archive("acl"));
        State original = withAuthMethods(base.state());
        var archive = new ByteArrayOutputStream();
        new ConsulState.Imported(base.info(), original, base.report()).writeTo(archive);
        Path exported = dir.resolve("exported.snap");
        ConsulExport.write(new ByteArrayInputStream(archive.toByteArray()), exported);

        State imported = ConsulFiles.convert(exported).state();

        assertThat(imported.table(METHODS).rows())
                .isEqualTo(original.table(METHODS).rows());
        assertThat(imported.table(RULES).rows()).isEqualTo(original.table(RULES).rows());
        assertThat(AclTables.loginTokenIds(imported, "nomad")).containsExactly("login");
        assertThat(imported.featureLevel()).isEqualTo(AclToken.AUTH_METHOD_LEVEL);
    }

    @Test
    void importsMethodWithStringsInPlaceOfLists() throws IOException {
        JsonNode rows = json("""
                [{"Name":"m","Type":"jwt",
                  "Config":{"JWKSURL":"https://idp/keys","BoundAudiences":"a,b","JWTSupportedAlgs":"ES256"}}]
                """);

        State state = Fsm.after(withAuthMethods(State.empty()), 2, 0, AuthMethodImporter.methods(rows, skipped));

        assertThat(state.table(METHODS).rows()).containsKey("m");
        assertThat(state.get(METHODS, "m").config().boundAudiences()).containsExactly("a,b");
        assertThat(state.get(METHODS, "m").config().algorithms()).containsExactly("ES256");
    }

    @Test
    void exportsLeewayAsNanoseconds() throws IOException {
        var stateFile = new ByteArrayOutputStream();
        ConsulExport.writeState(withAuthMethods(State.empty()), stateFile);

        List<JsonNode> configs = new ArrayList<>();
        StateFile.read(
                new ByteArrayInputStream(stateFile.toByteArray()),
                (type, row, bytes) -> configs.addAll(row.findValues("Config")));

        assertThat(json(configs.getFirst().toString())).isEqualTo(json("""
                {"JWKSURL":"https://nomad/keys","BoundIssuer":"nomad","BoundAudiences":["consul.io"],
                 "ClaimMappings":{"nomad_service":"service"},"ClockSkewLeeway":10000000000}
                """));
    }

    @Test
    void deletingSkippedMethodDeletesItsTokens() throws IOException {
        ConsulState.Imported base = ConsulFiles.convert(ConsulFiles.archive("acl"));
        State start = withAuthMethods(base.state());
        Op<?> unsupportedUpdate = AuthMethodImporter.methods(json("[{\"Name\":\"nomad\",\"Type\":\"oidc\"}]"), skipped);
        State state = Fsm.after(start, start.index(), start.time(), unsupportedUpdate);
        try (var test =
                new TestServer(dir, AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("root"))) {
            await().until(() -> AclTables.bySecret(test.state(), "root") != null);
            ConsulFiles.restore(test.as("root"), new ConsulState.Imported(base.info(), state, base.report()));
            await().until(() -> AclTables.bySecret(test.state(), "root") != null);
            assertThat(test.state().table(METHODS).rows()).isEmpty();
            assertThat(AclTables.loginTokenIds(test.state(), "nomad")).hasSize(1);

            test.as("root").write("DELETE /v1/acl/auth-method/", "nomad", "");

            assertThat(AclTables.loginTokenIds(test.state(), "nomad")).isEmpty();
        }
    }

    private State withAuthMethods(State state) throws IOException {
        AclToken token = Json.of(
                AclToken.class,
                fields -> fields.put("AccessorID", "login")
                        .put("SecretID", "s")
                        .put("AuthMethod", "nomad")
                        .put("CreateTime", "2026-01-01T00:00:00Z"));
        List<Op<?>> ops = List.of(
                tx -> {
                    tx.raiseFeatureLevel(AclToken.AUTH_METHOD_LEVEL);
                    return AclTables.put(tx, token, 0);
                },
                AuthMethodImporter.rules(json(RULE_ROWS)),
                AuthMethodImporter.methods(json(METHOD_ROWS), skipped),
                AuthMethodImporter.deleteOrphanedRules());
        return Fsm.after(state, Math.max(1, state.index()), state.time(), AclImporter.all(ops));
    }

    private static JsonNode json(String text) {
        return Json.tree(text.getBytes(UTF_8));
    }
}
