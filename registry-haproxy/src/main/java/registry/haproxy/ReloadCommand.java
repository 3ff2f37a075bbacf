package registry.haproxy;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import registry.common.cli.Flags;
import registry.common.os.Signal;
import registry.common.task.Clock;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.status.EditVerdict;

/** The {@code reload} command, which makes the controller read its file again and waits for the {@link EditVerdict}. */
final class ReloadCommand {
    /** Shorter than the 90 seconds after which systemd gives up on a reload. */
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(50);

    private final Path dataDir;
    private final Clock clock;
    private final long deadline;

    private ReloadCommand(Path dataDir, Clock clock) {
        this.dataDir = dataDir;
        this.clock = clock;
        this.deadline = clock.nanos() + TIMEOUT.toNanos();
    }

    static int run(Flags flags) throws IOException, InterruptedException {
        ControllerConfig config = CommonFlags.readConfig(flags);
        SocketPaths.validateGenerated(config);
        EditVerdict verdict = new ReloadCommand(config.dataDir(), Clock.SYSTEM)
                .reload(ConfigSource.of(config).fingerprint());
        if (!verdict.live()) {
            System.err.println(CommonFlags.configFile(flags) + ": " + verdict.reason());
            return ExitCode.FAILURE;
        }
        System.out.println(CommonFlags.configFile(flags) + " is in effect");
        return 0;
    }

    private EditVerdict reload(String fingerprint) throws IOException, InterruptedException {
        EditVerdict before = await(
                verdict -> HaproxyController.isController(verdict.pid(), dataDir),
                "found no process to signal; run this command in the container of registry-haproxy");
        hangUp(before.pid());
        return await(
                verdict -> (verdict.pid() != before.pid() || verdict.reading() > before.reading())
                        && (verdict.fingerprint() == null || fingerprint.equals(verdict.fingerprint()))
                        && (verdict.live() || verdict.reason() != null),
                "the file is not in effect after 60 seconds; check that registry-haproxy runs with this file, "
                        + "and see \"registry-haproxy status\"");
    }

    private interface Condition {
        boolean test(EditVerdict verdict) throws IOException;
    }

    private EditVerdict await(Condition condition, String timeoutError) throws IOException, InterruptedException {
        while (clock.nanos() - deadline < 0) {
            EditVerdict verdict = EditVerdict.read(dataDir);
            if (verdict != null && condition.test(verdict)) {
                return verdict;
            }
            if (!HaproxyController.isRunning(dataDir)) {
                throw new IOException(
                        "registry-haproxy is not running with data_dir %s; start or restart it".formatted(dataDir));
            }
            clock.sleep(POLL_INTERVAL);
        }
        throw new IOException(timeoutError);
    }

    private static void hangUp(long pid) throws IOException {
        if (!Signal.HUP.send(pid)) {
            throw new IOException("failed to signal process %d; run this command as its user".formatted(pid));
        }
    }
}
