package registry.haproxy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import registry.common.cli.Flags;
import registry.common.os.DurableFiles;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.config.ConfigSchema;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reconcile.ConfigFile;
import registry.haproxy.reconcile.ConfigRenderer;
import registry.haproxy.reconcile.PublishedServices;

/**
 * The {@code check} command, which validates the configuration file and the HAProxy configuration
 * generated from it. It does not change any file that is in use.
 */
final class CheckCommand {
    private CheckCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        if (flags.isOn("schema")) {
            System.out.print(ConfigSchema.text());
            return 0;
        }
        Path file = HaproxyMain.file(flags);
        ControllerConfig input = HaproxyMain.read(flags);
        // Add a dummy service for each publish rule, so that the rule is validated even if no
        // service matches it yet.
        Map<String, Set<String>> any = new HashMap<>();
        input.publish()
                .forEach(rule -> any.put("check-" + any.size(), Set.of(rule.get("tag").asText())));
        ControllerConfig config = PublishedServices.complete(input, any, Map.of());
        String problem = ConfigFile.refusal(config);
        if (problem != null) {
            System.err.println(file + ": " + problem);
            return HaproxyMain.BAD_INPUT;
        }
        System.out.println(file + " is valid: services=" + input.services().size());
        var renderer = new ConfigRenderer(config);
        config.services().stream()
                .filter(service -> renderer.isFirst(service) && !service.singleWriter())
                .forEach(service ->
                        System.err.printf(
                                "%s: warning: services.%s: with \"balance first\", each HAProxy may "
                                        + "choose a different instance; use \"single_writer: true\" instead%n",
                                file, service.key()));
        if (config.haproxy().masterSocket() == null
                && config.services().stream().anyMatch(ServiceConfig::singleWriter)) {
            System.err.printf(
                    "%s: warning: single_writer cannot close connections in old workers without haproxy.master_socket or run -exec%n",
                    file);
        }
        boolean filters = input.publish().stream().anyMatch(rule -> rule.has("filter"));
        try {
            // Query the registry, which validates the filter expressions. This also logs a warning
            // for each service without healthy instances.
            CatalogWatches.ask(filters ? config : input);
            return 0;
        } catch (IOException e) {
            String why =
                    DurableFiles.explain(e)
                            .replaceFirst("services\\.\\S+:check-(\\d+)", "publish[$1]");
            boolean refused = why.contains("boolean expression");
            String warning = refused ? "" : "warning: ";
            System.err.println(file + ": " + warning + why);
            return refused ? HaproxyMain.BAD_INPUT : 0;
        }
    }
}
