package registry.haproxy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import registry.common.cli.Flags;
import registry.common.os.DurableFiles;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigSchema;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.Installation;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.Distribution;
import registry.haproxy.config.PublishRule;
import registry.haproxy.reconcile.PublishedServices;
import registry.haproxy.render.ConfigFile;
import registry.haproxy.render.ConfigRenderer;

/**
 * The {@code check} command, which validates the configuration file and the HAProxy configuration generated from it. It
 * does not change any file that is in use.
 */
final class CheckCommand {
    private CheckCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        if (flags.isOn("schema")) {
            System.out.print(ConfigSchema.text());
            return 0;
        }
        Path file = CommonFlags.configFile(flags);
        ControllerConfig baseConfig = CommonFlags.readConfig(flags);
        ControllerConfig config = PublishedServices.withExamples(baseConfig);
        SocketPaths.validateGenerated(config);
        String limitError = ConfigRenderer.backupLimitError(config);
        String problem = limitError != null ? limitError : ConfigFile.validationError(config);
        if (problem != null) {
            System.err.println(file + ": " + problem);
            return ExitCode.USAGE;
        }
        System.out.println(file + " is valid: services=" + baseConfig.services().size());
        var renderer = new ConfigRenderer(config);
        config.services().stream()
                .filter(service -> renderer.usesBalanceFirst(service)
                        && !service.balancing().singleWriter())
                .forEach(service -> System.err.printf(
                        "%s: warning: services.%s: with \"balance first\", each HAProxy may "
                                + "choose a different instance; use \"single_writer: true\" instead%n",
                        file, service.key()));
        baseConfig.services().stream()
                .filter(service -> isUnreachable(baseConfig, service))
                .forEach(service -> System.err.printf(
                        "%s: warning: services.%s: no frontend sends traffic to this service; "
                                + "set bind, add a route, or select it with use_backend%n",
                        file, service.key()));
        if (!hasMasterSocket(config.haproxy().installation())
                && config.services().stream().anyMatch(each -> each.balancing().singleWriter())) {
            System.err.printf(
                    "%s: warning: without a master socket, single_writer cannot close "
                            + "connections in old HAProxy workers; set haproxy.master_socket "
                            + "or use \"registry-haproxy run -exec\"%n",
                    file);
        }
        ConfigRenderer.pathWarnings(config)
                .forEach(warning -> System.err.println(file + ": warning: " + PublishedServices.nameRule(warning)));
        boolean hasRuleFilters = baseConfig.publish().stream().anyMatch(PublishRule::hasFilter);
        try {
            // Query the registry so that it validates the filter expressions. The query also logs
            // a warning for each service without healthy instances.
            CatalogWatches.fetch(hasRuleFilters ? config : baseConfig);
            return 0;
        } catch (IOException e) {
            String message = PublishedServices.nameRule(DurableFiles.explain(e));
            boolean isInvalidFilter = e instanceof CatalogWatches.InvalidFilterException;
            String warning = isInvalidFilter ? "" : "warning: ";
            System.err.println(file + ": " + warning + message);
            return isInvalidFilter ? ExitCode.USAGE : 0;
        }
    }

    private static boolean hasMasterSocket(Installation installation) {
        Path socket = Distribution.masterSocket(installation);
        return installation.masterSocket() != null || (socket != null && Files.exists(socket));
    }

    /** Returns whether no generated or user-written line can select the service's backend. */
    private static boolean isUnreachable(ControllerConfig config, ServiceConfig service) {
        Stream<String> userLines = Stream.concat(
                config.frontends().stream().flatMap(each -> each.frontend().stream()),
                config.services().stream().flatMap(each -> each.listener().lines().stream()));
        return service.listener().bind().isEmpty()
                && service.routes().isEmpty()
                && config.haproxy().generated().template() == null
                && config.haproxy()
                        .installation()
                        .files()
                        .equals(List.of(config.haproxy().installation().config()))
                && config.services().stream()
                        .noneMatch(
                                other -> service.key().equals(other.failover().standby()))
                && config.frontends().stream().noneMatch(each -> service.key().equals(each.defaultService()))
                && userLines.noneMatch(BackendSection.canSelect(service.key()));
    }
}
