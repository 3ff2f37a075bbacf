package registry.haproxy;

import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Difference;
import registry.api.HaproxyReport.Server;
import registry.api.HaproxyReport.ServerState;
import registry.common.cli.Flags;
import registry.common.os.DurableFiles;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.Distribution;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.Worker;
import registry.haproxy.runtime.WorkerApi;
import registry.haproxy.status.ReportDenial;
import registry.haproxy.status.StatusBoard;

/**
 * The {@code status} command, which prints the controller's last report. It exits with 1 in any of these cases:
 *
 * <ul>
 *   <li>The controller is not running, or HAProxy is not responding or not in sync.
 *   <li>There is no report, or the report contains a problem.
 *   <li>A backend has missing or extra servers, or all instances of a service were skipped.
 *   <li>The query of a service keeps failing.
 * </ul>
 */
final class StatusCommand {
    private StatusCommand() {}

    static int run(Flags flags) throws IOException {
        CommonFlags.setLogLevel(flags);
        ConfigReader.Locations config = ConfigReader.readLocations(CommonFlags.configFile(flags));
        HaproxyReport report = StatusBoard.read(config.dataDir()).orElse(null);
        boolean ok = HaproxyController.isRunning(config.dataDir());
        String running = report == null ? "starting" : "pid=" + report.pid();
        printLine(
                "registry-haproxy: %s reloads=%s", ok ? running : "not running", report == null ? 0 : report.reloads());
        Path socket = config.haproxy().socket();
        try (RuntimeApi.Session session = WorkerApi.of(socket, Distribution.masterSocket(config.haproxy()))
                .connect()) {
            printLine("haproxy: running config_version=%s", Worker.readVersion(session));
        } catch (IOException e) {
            printLine("haproxy: not responding on %s: %s", socket, DurableFiles.explain(e));
            ok = false;
        }
        String denial = ReportDenial.read(config.dataDir());
        if (denial != null) {
            // Routing needs no report, so the exit code stays the same.
            printLine(
                    "warning: this load balancer may not write its report, so registry maint -haproxy "
                            + "and registry status cannot see it: error=%s",
                    denial);
        }
        ok &= report != null && printReport(report);
        return ok ? 0 : ExitCode.FAILURE;
    }

    /** Prints the report and returns whether it is acceptable. */
    private static boolean printReport(HaproxyReport report) {
        if (report.problem() != null) {
            printLine("problem: %s since=%s", report.problem(), report.problemSince());
        } else if (!report.inSync()) {
            printLine("problem: HAProxy is not yet in sync");
        } else if (report.lastError() != null) {
            printLine("last error: %s at=%s", report.lastError(), report.lastErrorAt());
        }
        report.unpublishedServices().forEach(item -> printLine("not published: %s", item));
        report.expiringCertificates().forEach((file, expiry) -> printLine("certificate: %s expires=%s", file, expiry));
        boolean ok = report.problem() == null && report.inSync();
        for (Backend backend : report.services()) {
            ok &= printService(backend);
        }
        return ok;
    }

    /** Prints the status of one service and returns whether it is acceptable. */
    private static boolean printService(Backend backend) {
        printLine(
                "service %s: instances=%s up=%s down=%s drained=%s skipped=%s%s",
                backend.key(),
                backend.instances(),
                backend.up(),
                backend.down(),
                backend.drained(),
                backend.skipped(),
                backend.stale() ? " stale (serving the last known instances)" : "");
        for (Server server : backend.servers()) {
            printLine(
                    "  %s %s %s %s weight=%s",
                    server.name(),
                    server.address(),
                    server.instance(),
                    server.state().jsonValue(),
                    server.weight());
        }
        if (backend.hasFailedOver()) {
            printLine("  failed over to backup: %s", backend.backup());
        }
        if (backend.error() != null) {
            printLine("  query error: %s", backend.error());
        }
        backend.unresolvedHosts().forEach(host -> printLine("  failed to resolve host name: %s", host));
        // Report a failure if every instance was skipped. In that case, the service has registered
        // instances, but HAProxy has no server for it.
        boolean ok = backend.instances() > 0 || backend.skipped() == 0;
        for (Difference item : backend.differences()) {
            if (item.state() != ServerState.DOWN) {
                printLine("  %s %s %s %s", item.state().jsonValue(), item.server(), item.address(), item.reason());
                ok &= item.state() == ServerState.SKIPPED;
            }
        }
        return ok && backend.queryFailingSince() == null;
    }

    private static void printLine(String format, @Nullable Object... values) {
        // printf would make a system call for each field.
        System.out.println(format.formatted(values));
    }
}
