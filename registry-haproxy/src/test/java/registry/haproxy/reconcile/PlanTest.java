package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.StoredJson;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.HaproxyVersion;
import tools.jackson.databind.node.ObjectNode;

/** Tests the servers that plans put into HAProxy and its file, and the edits that need a reload. */
class PlanTest extends PlanSimulation {
    private int lastWriter;

    @Test
    void fileListsCurrentServersInEveryStateAndNeverRestoresAnOldWriter() {
        start(config(0, "a"));
        for (int pass = 0; pass < 5_000; pass++) {
            disturb();
            Plan plan = pass(true);
            String context = "pass %d with seed %d".formatted(pass, SEED);
            if (state.onDisk() != null) {
                // Old servers stay while none of their successors has a slot.
                List<Integer> expected = Stream.concat(
                                desired.get("web").stream()
                                        .map(each -> each.endpoint().port()),
                                kept.stream())
                        .toList();
                assertThat(plan.files().layout().of("web").values())
                        .as(context)
                        .extracting(each -> each.endpoint().port())
                        .containsExactlyInAnyOrderElementsOf(expected);
            }
            List<Integer> writers = ports("db");
            assertThat(writers).as(context).hasSizeLessThan(2).allMatch(port -> port >= lastEnabledWriter);
        }
        assertThat(state.reloads()).isGreaterThan(5);
        assertThat(lastEnabledWriter).isGreaterThan(100);

        read(config(0, "a"));
        runForMinute();
        assertThat(pass(false).needsReload()).isFalse();
        desired.forEach((key, instances) -> {
            assertThat(ports(key))
                    .containsExactlyInAnyOrderElementsOf(instances.stream()
                            .map(each -> each.endpoint().port())
                            .toList());
            assertThat(onDisk.layout().of(key).values()).containsExactlyInAnyOrderElementsOf(instances);
        });
    }

    @ParameterizedTest
    @CsvSource({"dc2, web-dc2, 1, false", "dc2, web-dc2, 0, true", "dc2, web, 0, true", "spare, spare, 1, true"})
    void takeoverWaitsForEveryQueryExceptBackupDatacenterOfServiceWithInstances(
            String backup, String failing, int instances, boolean waits) {
        String text = "services: {web: {bind: ':80', backup: %s}, spare: {}}".formatted(backup);
        start(parse(text));
        var written = new ConfigWriter.Written(0, null, null);
        var seen = new Observation(null, null, true, false, null, written, null, null, false);

        plan(
                seen,
                service -> view(
                        service,
                        !service.key().equals(failing),
                        List.of(instance(2)).subList(0, instances)));

        assertThat(edit.phase()).isEqualTo(waits ? EditState.Phase.WAITING : EditState.Phase.TRYING);
    }

    @Test
    void stoppedHaproxyKeepsRunningConfigurationWhileEditWaitsForQuery() {
        start(config(0, "a"));
        runForMinute();
        read(config(1, "a"));
        assertThat(pass(false).reload().action()).isEqualTo(ReloadState.Action.VALIDATE);

        isAgentUp = false;
        stopHaproxy();
        read(parse("services: {shop: {bind: ':80'}}"));
        for (int pass = 0; pass < 5; pass++) {
            pass(false);
        }

        assertThat(state.onDisk().version()).isEqualTo(loaded);
        assertThat(state.isIdle()).as("a supervised HAProxy may start").isTrue();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    route: {frontend: f}, tags: [blue]               | false
                    route: {frontend: f}, port: 8443                 | false
                    route: {frontend: f}, drain: 1s                  | false
                    route: {frontend: f, hosts: a}                   | false
                    route: {frontend: f, hosts: a}, tags: [blue]     | true
                    route: {frontend: f}, tags: [blue], slots: 16    | true
                    route: {frontend: f}, port: 8443, backend: retries 1 | true
                    """)
    void selectorWaitsForReloadOnlyWithAnotherChange(String settings, boolean reloads) {
        String text = "frontends: {f: {bind: ':80'}}\nservices: {web: {%s}}";
        start(parse(text.formatted("route: {frontend: f}")));
        runForMinute();
        Structure before = state.running();

        read(parse(text.formatted(settings)));
        Plan plan = pass(false);

        assertThat(plan.needsReload()).isEqualTo(reloads);
        assertThat(state.running().equals(before)).isEqualTo(reloads);
    }

    @ParameterizedTest
    @CsvSource({"0, a, false", "20, b, false", "0, b, true", "100, b, true"})
    void percentageNeedsReloadOnlyIfRoutesAndUsedSubsetsChangeTogether(int percent, String host, boolean reloads) {
        String text = "frontends: {f: {bind: ':80'}}\n"
                + "services: {web: {split: [{percent: %d, tags: c}], route: {frontend: f, hosts: %s}}}";
        start(parse(text.formatted(10, "a")));
        runForMinute();

        read(parse(text.formatted(percent, host)));

        assertThat(pass(false).needsReload()).isEqualTo(reloads);
    }

    @Test
    void storedStructureRendersSameConfigurationWithoutTheToken(@TempDir Path directory) throws IOException {
        Files.writeString(directory.resolve("t"), "defaults\n@defaults\n");
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                token: the-secret
                haproxy: {template: t, trusted_proxies: [10.0.0.0/8], global: [nbthread 1], stats_page: "http://a/"}
                frontends:
                  f: {bind: ":80", redirect_https: true}
                  g: {bind: ":443", default: web, tls: {certificate: a.pem}}
                services:
                  web: {backup: dc2, split: [{percent: 5, tags: canary}], server_tls: {ca: ca.pem}, on_empty: keep}
                publish: [{tag: t, frontend: g, host: "{name}.org", slots: 4, check: {path: /x}}]
                """);
        Structure structure = new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED)
                .structure(Map.of())
                .withSource(ConfigSource.of(config));
        Path file = directory.resolve("structure.json");

        StoredJson.writePrivate(file, structure);

        assertThat(StoredJson.read(file, Structure.class).source().completedBy(config))
                .isEqualTo(config);
        assertThat(file).content().doesNotContain("the-secret");
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                .isEqualTo("rw-------");
    }

    /** Earlier data directories have such a file. */
    @Test
    void readsServicesOfStoredStructureWithoutSource(@TempDir Path directory) throws IOException {
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), "services: {web: {}}");
        Structure structure = new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED).structure(Map.of());
        Path file = directory.resolve("structure.json");
        StoredJson.writePrivate(file, structure);
        var stored = (ObjectNode) Json.mapper().readTree(file);
        Json.mapper().writeValue(file, stored.without("source"));

        assertThat(ConfigWriter.readServices(directory)).isEqualTo(config.services());
    }

    private void disturb() {
        switch (random.nextInt(40)) {
            case 0, 1 ->
                desired.put(
                        "web",
                        random.ints(random.nextInt(20), 2, 40)
                                .distinct()
                                .mapToObj(PlanTest::instance)
                                .toList());
            case 2, 3 -> desired.put("db", List.of(instance(++lastWriter + 1)));
            case 4 -> read(config(random.nextInt(3), "a"));
            case 5 -> load();
            default -> {}
        }
    }
}
