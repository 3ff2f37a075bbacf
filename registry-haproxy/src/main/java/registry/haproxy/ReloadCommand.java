package registry.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.common.cli.Flags;
import registry.common.os.Signal;
import registry.common.os.TextFiles;
import registry.common.task.Clock;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.InvalidConfigException;
import registry.haproxy.config.WorkerUser;
import registry.haproxy.status.EditVerdict;

/** The {@code reload} command, which makes the controller read its file again and waits for the {@link EditVerdict}. */
final class ReloadCommand {
    /** Shorter than the 90 seconds after which systemd gives up on a reload. */
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(50);

    private static final Pattern DATA_DIR =
            Pattern.compile("(?m)^[^#\\n]*?\\bdata_dir[\"']?\\s*:\\s*[\"']?([^\\s\"',}]+)");

    private ReloadCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        Path file = CommonFlags.configFile(flags);
        ControllerConfig config;
        try {
            config = CommonFlags.readConfig(flags);
            SocketPaths.validateGenerated(config);
        } catch (InvalidConfigException e) {
            reportInvalid(file);
            throw e;
        }
        ControllerConfig written = ConfigReader.parse(file, TextFiles.read(file));
        EditVerdict verdict = reload(config.dataDir(), WorkerUser.fingerprints(written)::contains);
        if (!verdict.live()) {
            System.err.println(file + ": " + verdict.reason());
            return ExitCode.FAILURE;
        }
        System.out.println(file + " is in effect");
        return 0;
    }

    /** Makes the controller read an invalid file, so that monitoring reports it before it prevents a start. */
    private static void reportInvalid(Path file) throws InterruptedException {
        try (InputStream in = Files.newInputStream(file)) {
            // The file may be invalid because of its encoding or its size.
            Matcher setting = DATA_DIR.matcher(new String(in.readNBytes(1 << 20), UTF_8));
            Path dataDir = file.resolveSibling(setting.find() ? setting.group(1) : "/var/lib/registry-haproxy");
            EditVerdict last = EditVerdict.read(dataDir);
            if (last != null && HaproxyController.isController(last.pid(), dataDir)) {
                reload(dataDir, _ -> true);
            }
        } catch (IOException | InvalidPathException e) {
            // The error in the file is the one to print.
        }
    }

    /** Signals the controller, and returns its verdict on a file that is invalid or has an expected fingerprint. */
    private static EditVerdict reload(Path dataDir, Predicate<String> isExpected)
            throws IOException, InterruptedException {
        EditVerdict before = null;
        long deadline = Clock.SYSTEM.nanos() + TIMEOUT.toNanos();
        while (Clock.SYSTEM.nanos() - deadline < 0) {
            EditVerdict verdict = EditVerdict.read(dataDir);
            if (verdict != null
                    && before != null
                    && (verdict.pid() != before.pid() || verdict.reading() > before.reading())
                    && (verdict.fingerprint() == null || isExpected.test(verdict.fingerprint()))
                    && (verdict.live() || verdict.reason() != null)) {
                return verdict;
            } else if (verdict != null && before == null && HaproxyController.isController(verdict.pid(), dataDir)) {
                before = verdict;
                if (!Signal.HUP.send(verdict.pid())) {
                    throw new IOException(
                            "failed to signal process " + verdict.pid() + "; run this command as its user");
                }
            } else if (!HaproxyController.isRunning(dataDir)) {
                throw new IOException(
                        "registry-haproxy is not running with data_dir %s; start or restart it".formatted(dataDir));
            }
            Clock.SYSTEM.sleep(POLL_INTERVAL);
        }
        throw new IOException(
                before == null
                        ? "found no process to signal; restart registry-haproxy if you have upgraded it, "
                                + "or run this command in its container"
                        : "the file is not in effect after 60 seconds; check that registry-haproxy runs with this file, "
                                + "and see \"registry-haproxy status\"");
    }
}
