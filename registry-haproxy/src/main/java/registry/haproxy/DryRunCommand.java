package registry.haproxy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import registry.common.cli.Flags;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.Distribution;
import registry.haproxy.reconcile.Plan;
import registry.haproxy.reconcile.PublishedServices;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;
import registry.haproxy.runtime.WorkerApi;

/** The {@code dry-run} command, which prints the configuration and commands that {@code run} would apply. */
final class DryRunCommand {
    private DryRunCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        ControllerConfig config = PublishedServices.fetch(CommonFlags.readConfig(flags));
        var desired = CatalogWatches.fetch(config);
        Path socket = config.haproxy().installation().socket();
        Worker worker;
        try (RuntimeApi.Session session = WorkerApi.of(
                        socket, Distribution.masterSocket(config.haproxy().installation()))
                .connect()) {
            worker = Worker.read(session, config);
        } catch (IOException e) {
            worker = null;
        }
        Plan plan = Plan.dryRun(config, desired, worker);
        System.out.println(plan.target().render(plan.layout()));
        if (worker == null) {
            System.out.printf(
                    "# HAProxy is not responding on %s. The configuration above is the one that HAProxy would start with.%n",
                    socket);
        } else {
            printCommands(plan.changes());
            plan.handovers().forEach(handover -> printCommands(handover.additions()));
            System.out.println(plan.needsReload() ? "# A reload is required." : "# No reload is required.");
        }
        return 0;
    }

    private static void printCommands(List<SlotChange> changes) {
        changes.forEach(change -> change.commands().forEach(command -> System.out.println(command.text())));
    }
}
