package registry.it.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import tools.jackson.databind.JsonNode;

/**
 * Tests upgrades and rollbacks in a cluster that runs two builds. The older build is this distribution. The newer build
 * adds {@code TrialFeature} at feature level 100, which is above the level of any release.
 */
final class FeatureLevelIT {
    private static final Path SERVER_SOURCES = Path.of("../registry-server/src");
    private static final String TOO_OLD = "the cluster requires feature level 100, but this server supports only level";

    @TempDir
    Path tmp;

    @Test
    void serverCanBeRolledBackUntilANewFeatureIsUsed() throws Exception {
        Path newer = buildWithTrialFeature();
        Path older = Launcher.registry();
        AgentPorts ports = AgentPorts.free();
        try (AgentProcess s1 = server("s1", newer, ports)
                        .ports(ports)
                        .with("bootstrap_expect", 3)
                        .prepare();
                AgentProcess s2 =
                        server("s2", newer, ports).with("bootstrap_expect", 3).prepare();
                AgentProcess s3 =
                        server("s3", newer, ports).with("bootstrap_expect", 3).prepare();
                AgentProcess s4 =
                        server("s4", older, ports).without("bootstrap_expect").prepare()) {
            List.of(s1, s2, s3).forEach(AgentProcess::spawn);
            List.of(s1, s2, s3).forEach(AgentProcess::awaitReady);
            makeLeader(s1, "s1");
            awaitRecordedLevels("s1=100, s2=100, s3=100", s1, s2, s3);

            // Roll s3 back to the older build. It must still replicate from the leader, which runs
            // the newer build. The only effect is that the cluster cannot use the new feature.
            restart(s3, older);
            awaitRecordedLevels("s1=100, s2=100, s3=\\d{1,2}", s1);
            assertThat(s1.send("PUT", "/v1/trial/a", "value").text())
                    .containsPattern("s3 \\(level \\d+\\)")
                    .contains("\"registry leave\" on s3");
            assertThat(s1.send("PUT", "/v1/kv/mixed", "value").text()).isEqualTo("true");
            awaitStaleRead(s3, "/v1/kv/mixed", "mixed");

            s3.kill();
            await().untilAsserted(() -> assertThat(
                            s1.send("PUT", "/v1/trial/a", "value").text())
                    .contains(", unreachable)", "raft remove-peer -id="));
            assertThat(s1.send("PUT", "/v1/kv/degraded", "value").text()).isEqualTo("true");
            assertThat(s1.cli("info").out()).contains("feature_level_required = 1", "feature_level_supported = 100");

            // Upgrade s3 again, kill it, and change the leader. The new leader must allow the trial
            // feature, because the replicated state records that s3 was upgraded.
            restart(s3, newer);
            awaitRecordedLevels("s1=100, s2=100, s3=100", s1);
            s3.kill();
            makeLeader(s2, "s2");
            assertThat(s2.send("PUT", "/v1/trial/used", "value").text()).isEqualTo("true");

            // The new feature has been used, so the older build is now rejected. This applies both
            // to the existing server s3 and to the new server s4.
            s3.command(older);
            s3.spawn();
            s4.spawn();
            assertThat(s3.awaitExit(WAIT_TIMEOUT)).isEqualTo(4);
            assertThat(s3.log()).contains(TOO_OLD);
            await().until(() -> s4.log().contains(TOO_OLD));
            assertThat(s2.get("/v1/operator/raft/configuration").text())
                    .contains("\"s3\"")
                    .doesNotContain("\"s4\"");
            assertThat(s2.send("PUT", "/v1/trial/later", "value").text()).isEqualTo("true");

            restart(s3, newer);
            awaitStaleRead(s3, "/v1/trial/", "later");
            restart(s4, newer);
            awaitStaleRead(s4, "/v1/trial/", "later");
        }
    }

    private static AgentProcess.Builder server(String name, Path launcher, AgentPorts firstServerPorts) {
        return AgentProcess.agent()
                .command(launcher)
                .with("node_name", name)
                .with("retry_join", List.of("127.0.0.1:" + firstServerPorts.gossip()))
                .with("performance", Map.of("raft_multiplier", 10));
    }

    private static void restart(AgentProcess server, Path launcher) {
        server.kill();
        server.command(launcher);
        server.restart();
    }

    private static void awaitStaleRead(AgentProcess server, String path, String key) {
        await().untilAsserted(
                        () -> assertThat(server.get(path + "?stale").text()).contains("\"Key\":\"" + key + "\""));
    }

    /**
     * Waits until at least one server has logged feature levels that match the regular expression {@code levels}. Only
     * the latest "recorded feature levels" line of each server counts.
     */
    private static void awaitRecordedLevels(String levels, AgentProcess... leaders) {
        await().until(() -> Stream.of(leaders)
                .anyMatch(leader -> leader.log()
                        .lines()
                        .filter(line -> line.contains("recorded feature levels"))
                        .reduce("", (_, last) -> last)
                        .matches(".*\\{" + levels + "}.*")));
    }

    private static void makeLeader(AgentProcess server, String name) {
        await().ignoreExceptions().until(() -> {
            String configuration = server.get("/v1/operator/raft/configuration").text();
            for (JsonNode peer : Json.tree(configuration.getBytes(UTF_8)).path("Servers")) {
                if (peer.path("Node").asString().equals(name)) {
                    if (peer.path("Leader").asBoolean()) {
                        return true;
                    }
                    server.cli(
                            "operator",
                            "raft",
                            "transfer-leader",
                            "-id=" + peer.path("ID").asString());
                }
            }
            return false;
        });
    }

    /**
     * Creates a copy of the distribution whose server jar also contains {@code TrialFeature}. Returns the path of
     * {@code bin/registry} in the copy.
     */
    private Path buildWithTrialFeature() throws IOException {
        Path home = tmp.resolve("newer");
        List<String> classPath = new ArrayList<>();
        Path serverJar = null;
        try (Stream<Path> files = Files.walk(Launcher.home())) {
            for (Path file : files.toList()) {
                String name = file.getFileName().toString();
                Path copy = home.resolve(Launcher.home().relativize(file));
                // Do not copy the AOT caches, because they are valid only for the original jars.
                if (!name.contains(".aot")) {
                    Files.copy(file, copy, StandardCopyOption.COPY_ATTRIBUTES);
                }
                if (name.endsWith(".jar")) {
                    classPath.add(file.toString());
                }
                if (name.matches("registry-server.*\\.jar")) {
                    serverJar = copy;
                }
            }
        }

        String features = Files.readString(SERVER_SOURCES.resolve("main/java/registry/server/fsm/Features.java"));
        Path extended = Files.writeString(
                tmp.resolve("Features.java"),
                features.replace("new KvFeature(),", "new KvFeature(), new registry.server.upgrade.TrialFeature(),"));

        Path classes = tmp.resolve("classes");
        String trialSource =
                Files.readString(SERVER_SOURCES.resolve("test/java/registry/server/upgrade/TrialFeature.java"));
        Path trial =
                Files.writeString(tmp.resolve("TrialFeature.java"), trialSource.replace("LEVEL = 2;", "LEVEL = 100;"));
        String[] arguments = {
            "-proc:none",
            "-parameters",
            "-cp",
            String.join(":", classPath),
            "-d",
            classes.toString(),
            extended.toString(),
            trial.toString()
        };
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments))
                .isZero();

        try (FileSystem jar = FileSystems.newFileSystem(serverJar);
                Stream<Path> files = Files.walk(classes)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                Files.copy(file, jar.getPath(classes.relativize(file).toString()), StandardCopyOption.REPLACE_EXISTING);
            }
        }
        return home.resolve("bin/registry");
    }
}
