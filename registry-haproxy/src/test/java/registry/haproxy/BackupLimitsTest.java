package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.render.ConfigRenderer;

/** Tests the global limits beside a backup that the controller cannot adjust. */
@Tag("verify")
final class BackupLimitsTest extends ControllerFixture {
    private static final String FILES = "files: [own.cfg, haproxy.cfg]";

    /** There are two frontends, and each has the limit of {@code defaults}. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            maxconn 400      | maxconn 100 | backup: dc2 | line 'maxconn 400' in haproxy.files .* raise it to 401,
            maxconn 401      | maxconn 100 | backup: dc2 |
            maxconn 8192     | retries 3   | backup: dc2 | raise it to 8193,
            maxconn 8193     | retries 3   | backup: dc2 |
            maxconn 20       | retries 3   | ''          |
            maxconn "${N-9}" | retries 3   | backup: dc2 |
            maxconn 1000     | maxconn "$N" | backup: dc2 |
            maxconnrate 100  | retries 3   | backup: dc2 | haproxy.files: maxconnrate cannot be combined
            maxsessrate 100  | retries 3   | backup: dc2 | haproxy.files: maxsessrate cannot be combined
            maxconnrate 0    | retries 3   | backup: dc2 |
            maxconnrate 100  | retries 3   | ''          |
            """)
    void rejectsLimitInOtherFileOnlyIfItHindersFailover(String global, String defaults, String backup, String expected)
            throws IOException {
        writeGlobal(global);

        String error = ConfigRenderer.backupLimitError(
                configWith(FILES + "\n  defaults: [%s]".formatted(defaults), web(backup)));

        if (expected == null) {
            assertThat(error).isNull();
        } else {
            assertThat(error).containsPattern(expected);
        }
    }

    @Test
    void readsVariableFromRunningHaproxy() throws IOException {
        writeGlobal("setenv LOW 400\nsetenv HIGH 401");
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(configWith(FILES, web("")));
        awaitServing(20001);

        assertThat(errorWithGlobalLimit("${LOW}")).contains("maxconn \"${LOW}\"", "raise it to 401");
        assertThat(errorWithGlobalLimit("${UNSET_LIMIT-400}")).contains("raise it to 401");
        assertThat(errorWithGlobalLimit("$HIGH")).isNull();
        assertThat(errorWithGlobalLimit("${HIGH-400}")).isNull();
        String raised = FILES + "\n  global: [setenv LOW 9000, 'maxconn \"$LOW\"']";
        assertThat(ConfigRenderer.backupLimitError(configWith(raised, web("backup: dc2"))))
                .isNull();
    }

    @Test
    void checkRejectsLimitBesideBackupOfPublishRule() throws IOException {
        writeGlobal("maxsessrate 100");
        String rule = "publish: [{tag: t, frontend: entrance, path: '/{name}', backup: dc2}]\n";
        Path file = Files.writeString(
                directory.resolve("input.yaml"),
                text(web("")).replace("  config:", "  " + FILES + "\n  config:") + rule);
        assertThat(HaproxyMain.execute("check", "-config", file.toString())).isEqualTo(ExitCode.USAGE);

        writeGlobal("maxsessrate 0");
        assertThat(HaproxyMain.execute("check", "-config", file.toString())).isZero();
    }

    @Test
    void keepsServingAcceptedConfigurationButRejectsEditsUntilLimitIsFixed() throws IOException {
        String services = web("backup: spare") + "spare: {}";
        ControllerConfig accepted = configWith(FILES, services);
        ControllerConfig edit = configWith(FILES, services.replace("{}", "{balance: source}"));
        writeGlobal("maxconn 100");
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(accepted);
        awaitServing(20001);
        await().until(() -> Files.exists(directory.resolve("data/structure.json")));
        controller.close();

        Files.deleteIfExists(directory.resolve("data/status.json"));
        start(accepted);
        registry.put("web", "w2", "127.0.0.1", 20002);
        awaitServing(20001, 20002);
        assertThat(await().until(this::status, status -> status.contains("maxconn 100")))
                .doesNotContain("the edit is not applied");

        controller.updateConfig(edit);
        await().until(() -> status().contains("the edit is not applied: the global line"));
        registry.remove("web", "w1");
        awaitServing(20002);
        assertThat(file()).doesNotContain("balance source");

        writeGlobal("");
        controller.updateConfig(edit);
        await().until(() -> file().contains("balance source") && status().contains("\"problem\": null"));
    }

    @Test
    void reportsMissingWriterBeforeLowLimit() throws IOException {
        writeGlobal("maxconn 100");
        registry.put("web", "w1", "127.0.0.1", 20001);
        String database = "db: {mode: tcp, single_writer: true}\n";

        start(configWith(FILES, web("backup: spare") + database + "spare: {}"));

        await().until(() -> status().contains("db: no writer"));
    }

    private String errorWithGlobalLimit(String value) {
        String settings = "%s\n  global: ['maxconn \"%s\"']\n  defaults: [maxconn 100]".formatted(FILES, value);
        return ConfigRenderer.backupLimitError(configWith(settings, web("backup: dc2")));
    }

    private void writeGlobal(String lines) throws IOException {
        Files.writeString(directory.resolve("own.cfg"), "global\n" + lines + "\n");
    }
}
