package registry.it.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import tools.jackson.databind.JsonNode;

/**
 * Tests how an agent reloads its configuration directory. A reload must not modify the catalog entries of unchanged
 * services and checks. If a file is invalid, the agent must keep its running configuration.
 */
final class ReloadIT {
    private static final String NO_FILES_WARNING = "no configuration files to reload";

    @TempDir
    private Path consulD;

    @AutoClose
    private AgentProcess agent;

    @BeforeEach
    void startWithTwoFiles() throws IOException {
        writeConfig("web.json", "{'service': {'name': 'web', 'port': 80, 'check': {'id': 'web-ttl', 'ttl': '24h'}}}");
        writeConfig("db.json", "{'services': [{'name': 'db', 'port': 1}, {'name': 'cache', 'port': 2}]}");
        writeConfig("key.json", "{'encrypt': 'MDEyMzQ1Njc4OWFiY2RlZg=='}");
        agent = AgentProcess.agent()
                .arguments("-config-dir", consulD.toString())
                .start();
        await().untilAsserted(() -> {
            for (String service : List.of("web", "db", "cache")) {
                assertThat(instance(service).isMissingNode()).as(service).isFalse();
            }
        });
    }

    @Test
    void updatesOnlyChangedDefinitions() throws Exception {
        put("/v1/agent/check/pass/web-ttl?note=well", "");
        put("/v1/agent/service/register", "{'Name': 'by-api', 'Port': 3}");
        long web = modifyIndex("web");
        long cache = modifyIndex("cache");
        long check = checkIndex("web-ttl");

        writeConfig("db.json", "{'services': [{'name': 'db', 'port': 11}, {'name': 'cache', 'port': 2}]}");
        writeConfig("new.json", "{'service': {'name': 'new', 'port': 4}}");
        agent.signal("HUP");
        await().untilAsserted(() -> {
            assertThat(instance("db").path("ServicePort").asInt()).isEqualTo(11);
            assertThat(instance("new").path("ServicePort").asInt()).isEqualTo(4);
        });
        assertThat(modifyIndex("web")).isEqualTo(web);
        assertThat(modifyIndex("cache")).isEqualTo(cache);
        assertThat(checkIndex("web-ttl")).isEqualTo(check);
        assertThat(check("web-ttl").path("Status").asString()).isEqualTo("passing");
        assertThat(instance("by-api").path("ServicePort").asInt())
                .as("service registered through the API")
                .isEqualTo(3);

        Files.delete(consulD.resolve("new.json"));
        Launcher.Result reload = agent.cli("reload");
        assertThat(reload.out()).isEqualTo("Configuration reload triggered\n");
        assertThat(reload.exit()).isZero();
        await().untilAsserted(() -> assertThat(instance("new").isMissingNode()).isTrue());
        assertThat(modifyIndex("web")).isEqualTo(web);
        assertThat(checkIndex("web-ttl")).isEqualTo(check);
    }

    @Test
    void keepsConfigurationAndReportsLocationWhenFileIsInvalid() throws Exception {
        writeConfig("db.json", "{'services': [{'name': 'db', 'port': 99}]}");
        writeConfig("zz.json", "{\n  'service': {\n    'name' 'bad'\n  }\n}");
        var response = agent.send("PUT", "/v1/agent/reload", "");
        assertThat(response.status()).isEqualTo(500);
        assertThat(response.text()).contains("zz.json").containsPattern("\\b3\\b");
        assertThat(instance("db").path("ServicePort").asInt()).isEqualTo(1);
        assertThat(instance("cache").path("ServicePort").asInt()).isEqualTo(2);

        writeConfig("zz.json", "{'service': {'name': 'bad', 'prot': 1}}");
        response = agent.send("PUT", "/v1/agent/reload", "");
        assertThat(response.status()).isEqualTo(500);
        assertThat(response.text()).contains("zz.json").contains("prot");
        assertThat(instance("db").path("ServicePort").asInt()).isEqualTo(1);

        Launcher.Result reload = runExecReload();
        assertThat(reload.exit()).isEqualTo(1);
        assertThat(reload.err()).contains("zz.json", "prot");
        await().until(() -> agent.log().contains("zz.json"));
        await().untilAsserted(() -> assertThat(summary()).contains("reload failed"));
        assertThat(summary()).doesNotContain("zz.json", "prot");
        assertThat(agent.isReady()).isTrue();

        Files.delete(consulD.resolve("zz.json"));
        reload = runExecReload();
        assertThat(reload.exit()).as(reload.all()).isZero();
        await().untilAsserted(() -> assertThat(summary()).doesNotContain("reload failed"));
        await().untilAsserted(() -> {
            assertThat(instance("db").path("ServicePort").asInt()).isEqualTo(99);
            assertThat(instance("cache").isMissingNode()).isTrue();
        });
    }

    @Test
    void requiresNoRestartWhenEncryptKeyIsInKeyring() throws Exception {
        String next = "ZmVkY2JhOTg3NjU0MzIxMA==";
        for (String method : List.of("POST", "PUT")) {
            byte[] key = ("{\"Key\": \"" + next + "\"}").getBytes(StandardCharsets.UTF_8);
            assertThat(agent.client()
                            .send(method, "/v1/operator/keyring", key, WAIT_TIMEOUT)
                            .status())
                    .isEqualTo(200);
        }
        writeConfig("key.json", "{'encrypt': '" + next + "'}");
        put("/v1/agent/reload", "");
        await().until(() -> agent.log().contains("reloaded"));
        assertThat(agent.log()).doesNotContain("need a restart", NO_FILES_WARNING);
    }

    @Test
    void warnsWhenAgentHasNoConfigurationFiles() {
        // Replaces "-config-file FILE" with "-hcl CONTENTS".
        var inlineConfig = List.of("sh", "-c", "exec \"$0\" agent -hcl \"$(cat \"$3\")\"");
        try (AgentProcess bare =
                AgentProcess.agent().commandPrefix(inlineConfig).start()) {
            assertThat(bare.log()).doesNotContain(NO_FILES_WARNING);

            assertThat(bare.cli("reload").exit()).isZero();

            await().until(() -> bare.log().contains("reloaded configuration"));
            assertThat(bare.log()).containsPattern("WARN.*" + NO_FILES_WARNING + ".*-config-dir");
        }
    }

    @Test
    void loadsRejectedScriptCheckAsTheCliAdvises() throws Exception {
        writeConfig("job.json", "{'service': {'name': 'job', 'check': {'args': ['false'], 'interval': '1s'}}}");
        Launcher.Result register =
                agent.cli("services", "register", consulD.resolve("job.json").toString());
        assertThat(register.exit()).isEqualTo(1);
        assertThat(register.err()).contains("Scripts are disabled", "-config-dir", "reload");

        put("/v1/agent/reload", "");
        await().untilAsserted(() ->
                assertThat(check("service:job").path("Output").asString()).isEqualTo("exit status 1"));
    }

    /** Runs the commands of {@code systemctl reload registry}. */
    private Launcher.Result runExecReload() throws IOException {
        String prefix = "ExecReload=";
        String script = Files.readAllLines(Launcher.home().resolve("etc/systemd/registry.service")).stream()
                .filter(line -> line.startsWith(prefix))
                .map(line -> line.substring(prefix.length()))
                .collect(Collectors.joining("\n"))
                .replace("/opt/registry", Launcher.home().toString());
        return Launcher.run(List.of("sh", "-ec", script), Map.of("MAINPID", String.valueOf(agent.pid())), "");
    }

    private String summary() throws Exception {
        return agent.getJson("/v1/health/summary").toString();
    }

    private void writeConfig(String name, String text) throws IOException {
        Files.writeString(consulD.resolve(name), text.replace('\'', '"'));
    }

    private void put(String path, String body) throws Exception {
        agent.put(path, body.replace('\'', '"'));
    }

    /**
     * Returns the first catalog instance of a service. Returns Jackson's {@code MissingNode} if the service has no
     * instances.
     */
    private JsonNode instance(String service) throws Exception {
        return agent.getJson("/v1/catalog/service/" + service).path(0);
    }

    private long modifyIndex(String service) throws Exception {
        return instance(service).path("ModifyIndex").asLong();
    }

    private JsonNode check(String id) throws Exception {
        for (JsonNode check : agent.getJson("/v1/health/node/n1")) {
            if (check.path("CheckID").asString().equals(id)) {
                return check;
            }
        }
        throw new AssertionError("no check " + id);
    }

    private long checkIndex(String id) throws Exception {
        return check(id).path("ModifyIndex").asLong();
    }
}
