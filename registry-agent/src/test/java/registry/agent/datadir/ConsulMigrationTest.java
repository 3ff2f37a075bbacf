package registry.agent.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.CapturedLog;
import registry.agent.check.CheckDefinition;
import registry.agent.config.ServiceDefinition;
import registry.api.ServiceAddress;
import registry.api.Weights;
import registry.consul.ConsulAgentStateReader;

/**
 * Tests the migration from a Consul agent's data directory: importing the registrations and the node ID, and waiting
 * for a leader.
 */
class ConsulMigrationTest {
    private static final Instant NOW = Instant.ofEpochSecond(1_800_000_000);

    @TempDir
    private Path dir;

    private void file(String name, String content) throws IOException {
        Path file = dir.resolve(name);
        Files.createDirectories(file.getParent());
        Files.writeString(file, content);
        Files.setLastModifiedTime(file, FileTime.from(NOW.minusSeconds(30)));
    }

    private ConsulMigration.Registrations read() throws IOException {
        return ConsulMigration.registrations(ConsulAgentStateReader.read(dir, NOW));
    }

    @Test
    void importsNothingFromEmptyDirectory() throws Exception {
        assertThat(read()).isEqualTo(new ConsulMigration.Registrations(List.of(), List.of(), List.of()));
    }

    @Test
    void importsAllServiceFields() throws Exception {
        file("services/a2e3", """
                {"Token":"t","Source":"remote","Service":{"ID":"web-1","Service":"web","Tags":["rails"],
                 "Address":"10.0.0.7","TaggedAddresses":{"lan":{"Address":"10.0.0.8","Port":81}},
                 "Meta":{"v":"1"},"Port":8080,"Weights":{"Passing":3,"Warning":2},"EnableTagOverride":true,
                 "Proxy":{"MeshGateway":{},"Expose":{}},"Connect":{},"CreateIndex":0,"ModifyIndex":0}}
                """);
        file("services/a2e3.tmp", "{");
        file("services/b", "{\"Source\":\"local\",\"Service\":{\"ID\":\"file\",\"Service\":\"file\"}}");
        assertThat(read().skipped()).isEmpty();
        ServiceDefinition web = read().services().getFirst();
        assertThat(read().services()).hasSize(1);
        assertThat(web.id()).isEqualTo("web-1");
        assertThat(web.name()).isEqualTo("web");
        assertThat(web.tags()).containsExactly("rails");
        assertThat(web.meta()).containsEntry("v", "1");
        assertThat(web.taggedAddresses()).containsEntry("lan", new ServiceAddress("10.0.0.8", 81));
        assertThat(web.weights()).isEqualTo(new Weights(3, 2));
        assertThat(web.enableTagOverride()).isTrue();
        assertThat(web.token()).isEqualTo("t");
    }

    @Test
    void importsCheckTypeIntervalAndLastStatus() throws Exception {
        String check =
                "{\"Check\":{\"Node\":\"n1\",\"CheckID\":\"%s\",\"Name\":\"c\",\"Status\":\"critical\",\"ServiceID\":\"web-1\"},"
                        + "\"ChkType\":{%s}}";
        file("checks/1", check.formatted("ttl", "\"TTL\":60000000000"));
        file("checks/2", check.formatted("old", "\"TTL\":60000000000"));
        file(
                "checks/3",
                check.formatted("http", "\"HTTP\":\"http://x/\",\"Header\":{\"A\":[\"b\"]},\"Interval\":10000000000"));
        file("checks/4", check.formatted("udp", "\"UDP\":\"x:1\",\"Interval\":10000000000"));
        file("checks/5", check.formatted("os", "\"OSService\":\"x\",\"Interval\":10000000000"));
        file("checks/state/1", "{\"CheckID\":\"ttl\",\"Status\":\"passing\",\"Expires\":1800000050}");
        file("checks/state/2", "{\"CheckID\":\"old\",\"Status\":\"passing\",\"Expires\":1799999999}");
        ConsulMigration.Registrations read = read();
        assertThat(read.checks())
                .extracting(CheckDefinition::id, CheckDefinition::type, CheckDefinition::status)
                .containsExactlyInAnyOrder(
                        tuple("ttl", "ttl", "passing"),
                        tuple("old", "ttl", "critical"),
                        tuple("http", "http", "critical"),
                        tuple("udp", "udp", "critical"));
        assertThat(read.checks())
                .filteredOn(each -> each.id().equals("http"))
                .first()
                .satisfies(http -> {
                    assertThat(http.interval()).isEqualTo(Duration.ofSeconds(10));
                    assertThat(http.ttl()).isNull();
                    assertThat(http.kindMembers().get("Header")).hasToString("{\"A\":[\"b\"]}");
                    assertThat(http.serviceId()).isEqualTo("web-1");
                });
        assertThat(read.skipped()).singleElement().asString().contains("OSService checks are not supported");
    }

    @Test
    void keepsInitialStatusOfTtlCheckOnlyUntilItExpires() throws Exception {
        String check = "{\"Check\":{\"CheckID\":\"%s\",\"Name\":\"c\",\"Status\":\"passing\"},\"ChkType\":{%s}}";
        file("checks/1", check.formatted("expired", "\"TTL\":60000000000"));
        file("checks/2", check.formatted("never-updated", "\"TTL\":20000000000"));
        file("checks/4", check.formatted("new", "\"TTL\":60000000000"));
        file("checks/3", check.formatted("tcp", "\"TCP\":\"x:1\",\"TTL\":0,\"Interval\":10000000000"));
        file("checks/state/1", "{\"CheckID\":\"expired\",\"Status\":\"passing\",\"Expires\":1799999999}");

        assertThat(read().checks())
                .extracting(CheckDefinition::id, CheckDefinition::status)
                .containsExactlyInAnyOrder(
                        tuple("expired", "critical"),
                        tuple("never-updated", "critical"),
                        tuple("new", "passing"),
                        tuple("tcp", "passing"));
    }

    @Test
    void importsScriptChecks() throws Exception {
        file(
                "checks/1",
                "{\"Check\":{\"CheckID\":\"script\",\"Name\":\"c\"},\"ChkType\":{\"ScriptArgs\":[\"true\"],\"Interval\":10000000000}}");
        assertThat(read().checks()).hasSize(1);
    }

    @Test
    void reportsUnreadableFiles() throws Exception {
        file("services/cut", "{\"Service\":{\"ID\":\"a\"");
        assertThat(read().services()).isEmpty();
        assertThat(read().skipped()).singleElement().asString().contains("services/cut: ");
    }

    @Test
    void importsOnlyUntilMigrationCompletes() throws Exception {
        file("node-id", "88ADA96B-d328-722c-275e-3544b50d6acf\n");
        String id = "88ada96b-d328-722c-275e-3544b50d6acf";
        assertThat(ConsulMigration.begin(dir).nodeId("")).hasValue(id);
        assertThat(ConsulMigration.begin(dir).nodeId("given")).hasValue("given");
        Files.writeString(dir.resolve("format"), "1\n");
        // The data directory is now initialized, but the marker file "consul-import" still exists.
        // The import is therefore incomplete and runs again.
        assertThat(ConsulMigration.begin(dir).nodeId("")).hasValue(id);
        Files.delete(dir.resolve("consul-import"));
        assertThat(ConsulMigration.begin(dir).nodeId("")).isEmpty();
    }

    @Test
    void importsDefaultPortOfServiceWithSeveralPorts() throws Exception {
        file("services/a", """
                {"Service":{"ID":"api-1","Service":"api","Port":0,
                 "Ports":[{"Name":"grpc","Port":9090},{"Name":"http","Port":8080,"Default":true}]}}
                """);

        assertThat(read().services()).extracting(ServiceDefinition::port).containsExactly(8080);
        assertThat(read().skipped()).singleElement().asString().contains("additional ports of service api-1");
    }

    @ParameterizedTest
    @CsvSource({
        "node-id, true, false",
        "node-id format, false, true",
        "node-id db/CURRENT, false, true",
        "node-id format db/CURRENT consul-import, true, false",
        "node-id snapshots/backup.snap registry-old/format, true, false",
        "format db/CURRENT, false, false"
    })
    void warnsExactlyWhenConsulDataIsNotImported(String files, boolean imports, boolean warns) throws Exception {
        for (String name : files.split(" ", -1)) {
            file(name, name.equals("consul-import") ? "" : "88ada96b-d328-722c-275e-3544b50d6acf");
        }

        assertThat(ConsulMigration.importWarning(dir).isPresent()).isEqualTo(warns);
        assertThat(ConsulMigration.begin(dir).nodeId("").isPresent()).isEqualTo(imports);
    }

    @Test
    void quotesDataDirInSuggestedImportCommand() throws Exception {
        Path dataDir = Files.createDirectory(dir.resolve("my data"));
        try (var log = new CapturedLog(ConsulMigration.class)) {
            ConsulMigration.begin(dataDir).logManualImportSteps();

            assertThat(log.messages()).anyMatch(line -> line.endsWith("registry snapshot restore '" + dataDir + "'"));
        }
    }

    @Test
    void doesNotWarnIfDataDirIsNew() throws Exception {
        assertThat(ConsulMigration.importWarning(dir.resolve("missing"))).isEmpty();
    }

    @Test
    void failsWhenNoLeaderIsElectedInTime() throws Exception {
        ConsulMigration migration = ConsulMigration.begin(dir);

        assertThatThrownBy(() -> migration.awaitLeader(() -> false, Duration.ofMillis(20)))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("no leader was elected within 20ms; restart the agent");
    }
}
