package registry.it.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.acl.Authorizer;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** Tests that an export is either complete or fails, and that an import restores it. */
class KvExportIT {
    private static final String ROOT = "root";
    private static final ObjectMapper JSON = new ObjectMapper();

    @AutoClose
    private static AgentProcess agent;

    @BeforeAll
    static void start() throws Exception {
        agent = AgentProcess.agent().denyByDefault("initial_management", ROOT).start();
        await().until(() -> agent.send("PUT", "/v1/kv/app/a", "x").isOk());
    }

    @Test
    void printsReadableKeysButFailsUnlessTheTokenMayReadTheWholePrefix() throws Exception {
        String rules = "key_prefix \"app/\" { policy = \"read\" } key \"app/secret/a\" { policy = \"deny\" }";
        agent.put("/v1/acl/policy", JSON.writeValueAsString(Map.of("Name", "app", "Rules", rules)));
        agent.put("/v1/acl/token/" + Authorizer.ANONYMOUS, "{\"Policies\": [{\"Name\": \"app\"}]}");

        Launcher.Result withoutHiddenKey = agent.cli("kv", "export", "app/");
        agent.put("/v1/kv/app/secret/a", "x");
        Launcher.Result withHiddenKey = agent.cli("kv", "export", "app/");

        assertThat(withoutHiddenKey.exit()).isOne();
        assertThat(keys(withoutHiddenKey)).containsExactly("app/a");
        assertThat(withoutHiddenKey.err()).contains("The export omits", "key:read");
        assertThat(withHiddenKey.exit()).isOne();
        assertThat(withHiddenKey.all()).isEqualTo(withoutHiddenKey.all());
        assertThat(agent.cli("kv", "export", "other/").exit()).isOne();
        Launcher.Result readable = agent.cli("kv", "export", "-stale", "app/a");
        assertThat(readable.exit()).isZero();
        assertThat(keys(readable)).containsExactly("app/a");
    }

    @Test
    void importRestoresKeysThatAreNotNormalizedPaths(@TempDir Path directory) throws Exception {
        List<String> keys = List.of(
                "/",
                "/a",
                "//a",
                "a",
                "a//b",
                ".",
                "..",
                "../../a",
                "a/./b",
                "a/..",
                "a%2Fb",
                "a?b#c",
                "a;b",
                "a\\b",
                " a+ ",
                "a\nb",
                "a\0b",
                "\u00e4\uD83D\uDE00");
        var entries = keys.stream()
                .map(key -> Map.of(
                        "key", key, "flags", 7, "value", Base64.getEncoder().encodeToString(key.getBytes(UTF_8))))
                .toList();
        Path file = Files.write(directory.resolve("kv.json"), JSON.writeValueAsBytes(entries));

        Launcher.Result imported = agent.cli("kv", "import", "-token=" + ROOT, "@" + file);

        assertThat(imported.exit()).as(imported.all()).isZero();
        JsonNode exported =
                JSON.readTree(agent.cli("kv", "export", "-token=" + ROOT).out());
        assertThat(exported).containsAll(JSON.readTree(file.toFile()));
    }

    private static List<String> keys(Launcher.Result export) throws Exception {
        return JSON.readTree(export.out()).findValuesAsString("key");
    }
}
