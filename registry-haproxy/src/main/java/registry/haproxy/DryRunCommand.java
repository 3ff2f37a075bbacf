package registry.haproxy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import registry.common.cli.Flags;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reconcile.ConfigRenderer;
import registry.haproxy.reconcile.PublishedServices;
import registry.haproxy.reconcile.Reconciler;
import registry.haproxy.reconcile.RouteMaps;
import registry.haproxy.reconcile.SlotLayout;
import registry.haproxy.reconcile.SlotPlan;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.WorkerApi;

/**
 * The {@code dry-run} command, which prints the configuration and commands that {@code run} would
 * apply.
 */
final class DryRunCommand {
    private DryRunCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        ControllerConfig config = PublishedServices.fetch(HaproxyMain.readConfig(flags));
        var desired = CatalogWatches.fetch(config);
        var renderer = new ConfigRenderer(config);
        var slotLayout = new SlotLayout(desired);
        Path socket = config.haproxy().socket();
        try (RuntimeApi.Session session =
                WorkerApi.of(socket, config.haproxy().masterSocket()).connect()) {
            Map<String, List<Slot>> actual = Slot.parse(session.send("show servers state"));
            List<SlotPlan> plans = SlotPlan.all(renderer, desired, actual, session);
            slotLayout.observe(config.services(), actual);
            long version = printConfig(renderer, slotLayout, actual);
            printCommands(SlotPlan.changes(plans));
            printCommands(RouteMaps.of(config).changes(session, actual.keySet()));
            boolean loaded =
                    ConfigRenderer.isSameStructure(Reconciler.readLoadedVersion(session), version);
            boolean hasEnoughSlots = plans.stream().allMatch(plan -> plan.unplaced().isEmpty());
            System.out.println(
                    loaded && hasEnoughSlots
                            ? "# No reload is required."
                            : "# A reload is required.");
        } catch (IOException e) {
            printConfig(renderer, slotLayout, Map.of());
            System.out.printf(
                    "# HAProxy is not responding on %s. The configuration above is the one that HAProxy would start with.%n",
                    socket);
        }
        return 0;
    }

    private static long printConfig(
            ConfigRenderer renderer, SlotLayout slotLayout, Map<String, List<Slot>> actual) {
        List<ServiceConfig> services = renderer.config().services();
        long version = renderer.version(slotLayout.counts(services));
        System.out.println(renderer.render(version, slotLayout.assign(services, actual)));
        return version;
    }

    private static void printCommands(List<SlotChange> changes) {
        changes.forEach(
                change -> change.commands().forEach(command -> System.out.println(command.text())));
    }
}
