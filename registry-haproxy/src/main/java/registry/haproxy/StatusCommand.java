package registry.haproxy;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Path;
import registry.common.cli.Flags;
import registry.common.os.DurableFiles;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.reconcile.Engine;
import registry.haproxy.reconcile.StatusBoard;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.WorkerApi;

/**
 * The {@code status} command, which prints the controller's last report. It exits with 1 if HAProxy
 * is not responding, there is no report, or the report shows a problem or that HAProxy is out of
 * sync.
 */
final class StatusCommand {
    private StatusCommand() {}

    static int run(Flags flags) throws IOException {
        ControllerConfig config = HaproxyMain.read(flags);
        JsonNode report = StatusBoard.read(config.dataDir());
        long pid = report.path("pid").asLong();
        boolean runs = pid != 0 && ProcessHandle.of(pid).map(ProcessHandle::isAlive).orElse(false);
        tell(
                "registry-haproxy: %s reloads=%s",
                runs ? "pid=" + pid : "not running", report.path("reloads").asLong());
        boolean right = report.has("services") && !report.hasNonNull("problem");
        Path socket = config.haproxy().socket();
        try (RuntimeApi.Session session =
                WorkerApi.of(socket, config.haproxy().masterSocket()).connect()) {
            tell("haproxy: running config_version=%s", Engine.version(session));
        } catch (IOException e) {
            tell("haproxy: not responding on %s: %s", socket, DurableFiles.explain(e));
            right = false;
        }
        if (report.hasNonNull("problem")) {
            tell("problem: %s since=%s", text(report, "problem"), text(report, "problemSince"));
        } else if (report.hasNonNull("lastError")) {
            tell("last error: %s at=%s", text(report, "lastError"), text(report, "lastErrorAt"));
        }
        report.path("unpublishedServices").forEach(one -> tell("not published: %s", one.asText()));
        report.path("expiringCertificates")
                .properties()
                .forEach(end ->
                        tell("certificate: %s expires=%s", end.getKey(), end.getValue().asText()));
        for (JsonNode service : report.path("services")) {
            right &= service(service);
        }
        return right ? 0 : HaproxyMain.FAILED;
    }

    /**
     * Prints the status of one service. Returns false if HAProxy has missing or extra servers, or
     * if all instances were skipped.
     */
    private static boolean service(JsonNode row) {
        tell(
                "service %s: instances=%s up=%s down=%s drained=%s skipped=%s%s",
                text(row, "key"),
                text(row, "instances"),
                text(row, "up"),
                text(row, "down"),
                text(row, "drained"),
                text(row, "skipped"),
                row.path("stale").asBoolean() ? " stale (serving the last known instances)" : "");
        row.path("servers").forEach(server -> tell("  %s", server.asText()));
        if (row.hasNonNull("error")) {
            tell("  query error: %s", text(row, "error"));
        }
        // If all instances are skipped, HAProxy has no server although the service has instances.
        boolean right = row.path("instances").asInt() > 0 || row.path("skipped").asInt() == 0;
        for (JsonNode one : row.path("differences")) {
            String state = text(one, "state");
            if (!state.equals("down")) {
                tell(
                        "  %s %s %s %s",
                        state, text(one, "server"), text(one, "address"), text(one, "reason"));
            }
            right &= state.equals("down") || state.equals("skipped");
        }
        return right;
    }

    private static void tell(String format, Object... values) {
        System.out.printf(format + "%n", values);
    }

    private static String text(JsonNode node, String name) {
        return node.path(name).asText();
    }
}
