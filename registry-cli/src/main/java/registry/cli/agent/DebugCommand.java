package registry.cli.agent;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.os.PrivateFiles;

/** The {@code registry debug} command, which captures diagnostic data from an agent into a zip file. */
public final class DebugCommand {
    private static final Duration MIN_DURATION = Duration.ofSeconds(10);
    private static final Duration MIN_INTERVAL = Duration.ofSeconds(5);

    private static final List<String> STATIC_PATHS = List.of(
            "/v1/agent/self",
            "/v1/agent/host",
            "/v1/agent/members",
            "/v1/agent/services",
            "/v1/agent/checks",
            "/v1/operator/raft/configuration",
            "/v1/catalog/nodes");

    /** The endpoints whose responses are captured once per {@code -interval}. */
    private static final List<String> PERIODIC_PATHS =
            List.of("/v1/agent/metrics", "/v1/status/leader", "/debug/pprof/goroutine");

    private DebugCommand() {}

    public static void run(Flags flags, Terminal terminal, AgentConnection agent)
            throws IOException, InterruptedException {
        Duration duration = flags.duration("duration", "2m");
        Duration interval = flags.duration("interval", "30s");
        if (duration.compareTo(MIN_DURATION) < 0) {
            throw invalid("duration must be longer than 10s");
        }
        if (interval.compareTo(MIN_INTERVAL) < 0) {
            throw invalid("interval must be longer than 5s");
        }
        if (interval.compareTo(duration) > 0) {
            throw invalid("interval must not be longer than the duration");
        }
        String name = flags.nonEmpty("output", "registry-debug-" + Instant.now().getEpochSecond());
        Path file = Path.of(name + ".zip");
        agent.getJson("==> Error querying target agent", "/v1/agent/self");
        try (var zip = new ZipOutputStream(PrivateFiles.create(file))) {
            for (String path : STATIC_PATHS) {
                capture(agent, path, "", zip);
            }
            long deadlineNanos = System.nanoTime() + duration.toNanos();
            for (int round = 0; System.nanoTime() < deadlineNanos; round++) {
                for (String path : PERIODIC_PATHS) {
                    capture(agent, path, "%03d/".formatted(round), zip);
                }
                long delayNanos = Math.min(interval.toNanos(), deadlineNanos - System.nanoTime());
                Thread.sleep(Duration.ofNanos(Math.max(0, delayNanos)));
            }
        }
        terminal.println("Saved debug archive: " + file);
    }

    private static CommandException invalid(String reason) {
        return new CommandException("==> Capture validation failed: " + reason);
    }

    /** Adds the response of an endpoint to the archive. A failure is recorded in a {@code .failed.txt} entry. */
    private static void capture(AgentConnection agent, String path, String directory, ZipOutputStream zip)
            throws IOException {
        String stem = path.substring(1).replace("v1/", "").replace('/', '-');
        try {
            Response response = agent.send("capture", "GET", path, new UrlQuery(), new byte[0]);
            boolean text = !response.header("Content-Type").orElse("").contains("json");
            String suffix = response.status() != 200 ? ".failed.txt" : text ? ".txt" : ".json";
            write(zip, directory + stem + suffix, response.body());
        } catch (CommandException e) {
            write(zip, directory + stem + ".failed.txt", e.text().getBytes(StandardCharsets.UTF_8));
        }
    }

    private static void write(ZipOutputStream zip, String name, byte[] content) throws IOException {
        zip.putNextEntry(new ZipEntry(name));
        zip.write(content);
        zip.closeEntry();
    }
}
