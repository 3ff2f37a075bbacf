package registry.consul;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.server.TestServer;
import registry.server.acl.AclEndpoint;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.state.Op;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Tests imported policies that the API would reject. */
class UnreadablePolicyTest {
    private static final String MISSING_BRACE = "{\"key_prefix\": {\"\": {\"policy\": \"deny\"}}";
    private static final String UNKNOWN_NAME = "kv \"a\" { policy = \"deny\" } acl = \"write\"";
    private static final String ERROR = "policy \"broken\" is unreadable: Failed to parse ACL rules: At 1:40: "
            + "found the end of the input, expected ',' or '}'";

    private static final String ROLES = """
            [{"ID":"r","Name":"role","Policies":[{"ID":"p1"}]}]\
            """;
    private static final String TOKENS = """
            [{"AccessorID":"a1","SecretID":"direct","Policies":[{"ID":"p1"},{"ID":"p2"}]},
             {"AccessorID":"a2","SecretID":"by-role","Roles":[{"ID":"r"}]},
             {"AccessorID":"a3","SecretID":"admin","Policies":[{"ID":"p2"}]}]
            """;

    @TempDir
    private Path dir;

    @Test
    void reportNamesOnlyUnreadablePolicy() throws IOException {
        assertThat(importSnapshot().report().text().lines())
                .filteredOn(line -> line.startsWith("Warning"))
                .containsExactly("Warning: tokens are denied until their policy is updated: " + ERROR);
    }

    @ParameterizedTest
    @EnumSource
    void deniesTokensUntilPolicyIsRepaired(DefaultPolicy defaultPolicy) throws IOException {
        AclConfig acl = AclConfig.enabledWith(defaultPolicy).withInitialManagement("root");
        try (var test = new TestServer(dir, acl)) {
            await().ignoreExceptions()
                    .until(() -> test.text("GET /v1/acl/token/self", "", "token=root")
                            .contains("root"));
            ConsulState.Imported imported = importSnapshot();
            ConsulFiles.restore(test.as("root"), imported);

            update(test, "p1", "broken", MISSING_BRACE);
            update(test, "p2", "renamed", UNKNOWN_NAME);
            assertThatThrownBy(() -> update(test, "p2", "renamed", UNKNOWN_NAME + "\n"))
                    .hasMessage("Failed to parse ACL rules: unknown name \"kv\"");
            for (String secret : List.of("direct", "by-role")) {
                assertThatThrownBy(() -> test.as(secret).put("a", "1"))
                        .hasMessage("Permission denied: " + ERROR)
                        .isInstanceOfSatisfying(
                                ApiException.class, e -> assertThat(e.kind()).isEqualTo(ApiException.Kind.FORBIDDEN));
                assertThatThrownBy(() -> resolve(test, secret)).hasMessageContaining(ERROR);
            }

            update(test, "p1", "broken", "key \"a\" { policy = \"write\" }");
            for (String secret : List.of("direct", "by-role")) {
                assertThat(test.as(secret).put("a", "1")).isTrue();
            }
        }
    }

    /** Resolves a token as an agent does. */
    private static String resolve(TestServer test, String secret) {
        return test.text(AclEndpoint.GRANT.name(), "", "token=" + secret);
    }

    private static void update(TestServer test, String id, String name, String rules) {
        var body = Map.of("Name", name, "Description", "updated", "Rules", rules);
        test.as("admin").write("PUT /v1/acl/policy/", id, body);
    }

    /** Adds the policies, roles and tokens to a recorded snapshot, and imports the result. */
    private ConsulState.Imported importSnapshot() throws IOException {
        var policies = List.of(
                Map.of("ID", "p1", "Name", "broken", "Rules", MISSING_BRACE),
                Map.of("ID", "p2", "Name", "misspelled", "Rules", UNKNOWN_NAME));
        JsonNode tokens = json(TOKENS);
        byte[] time = AclImporter.encodeTime("2026-01-01T00:00:00Z");
        tokens.forEach(token -> ((ObjectNode) token).put("CreateTime", time));
        List<Op<?>> ops = List.of(
                AclImporter.rows(MessageType.ACL_POLICY, Json.tree(Json.write(policies))),
                AclImporter.rows(MessageType.ACL_ROLE, json(ROLES)),
                AclImporter.rows(MessageType.ACL_TOKEN, tokens));
        ConsulState.Imported base = ConsulFiles.convert(ConsulFiles.archive("acl"));
        State start = base.state();
        State state = Fsm.after(start, start.index(), start.time(), AclImporter.all(ops));
        var archive = new ByteArrayOutputStream();
        new ConsulState.Imported(base.info(), state, base.report()).writeTo(archive);
        Path exported = dir.resolve("consul.snap");
        ConsulExport.write(new ByteArrayInputStream(archive.toByteArray()), exported);
        return ConsulFiles.convert(exported);
    }

    private static JsonNode json(String text) {
        return Json.tree(text.getBytes(UTF_8));
    }
}
