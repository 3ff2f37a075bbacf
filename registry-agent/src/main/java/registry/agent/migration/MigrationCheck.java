package registry.agent.migration;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.autojoin.AutoJoinEntry;
import registry.agent.autojoin.NoAddressesException;
import registry.agent.config.AclOmissionCheck;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.datadir.ConsulFingerprint;
import registry.agent.datadir.ConsulMigration;
import registry.agent.gossip.seed.IsolationCheck;
import registry.common.os.DurableFiles;
import tools.jackson.databind.JsonNode;

/**
 * Checks whether a host that runs Consul would work with registry. The check binds no port and writes no file, so it
 * can run next to Consul.
 */
public final class MigrationCheck {
    private static final String IMPORT_SUBJECT = "Whether Consul's data would be imported: ";

    /** The merged settings, including those that the agent ignores. */
    private final JsonNode settings;

    private final List<String> unchecked = new ArrayList<>();
    private final List<String> warnings;
    private final List<String> rejected;

    private MigrationCheck(ConfigLoader.Report loaded) {
        settings = loaded.settings();
        warnings = new ArrayList<>(loaded.warnings());
        rejected = new ArrayList<>(loaded.rejected());
    }

    /** Checks the files and flags of a Consul agent. Invalid input is reported, not thrown. */
    public static MigrationReport run(ConfigSources sources) {
        ConfigLoader.Report loaded = ConfigLoader.report(sources);
        var check = new MigrationCheck(loaded);
        if (loaded.config() == null) {
            check.unchecked.add("Everything else, because the configuration cannot be loaded");
        } else {
            check.checkHost(loaded.config());
        }
        return new MigrationReport(
                loaded.supported(),
                loaded.ignored(),
                List.copyOf(check.unchecked),
                List.copyOf(check.warnings),
                List.copyOf(check.rejected));
    }

    private void checkHost(AgentConfig config) {
        listUnchecked(config);
        if (!config.node().devMode()) {
            checkData(config);
        }
        new TlsCheck(config, warnings, rejected).run();
        new IsolationCheck(config, Path.of("")).run(rejected::add, unchecked::add);
        new SettingsCheck(config, settings, warnings).run();
        checkClusterFormation(config);
        config.gossip().autoJoin().forEach(entry -> checkAutoJoin("retry_join", entry, rejected));
        // A site may list a datacenter that has no servers yet.
        config.wan().autoJoin().forEach(entry -> checkAutoJoin("retry_join_wan", entry, warnings));
        if (config.node().server()) {
            checkFederation(config);
        }
    }

    private void listUnchecked(AgentConfig config) {
        unchecked.add("Flags of Consul that you did not pass to this command: see \"systemctl cat consul\"");
        unchecked.add("The other hosts, and the connections to them: run this check on every host");
        // Consul 1.14 and later enable the mesh on servers by default.
        if (settings.at("/connect/enabled").asBoolean(config.node().server())) {
            unchecked.add("Whether applications use the service mesh, which registry does not have: look "
                    + "for proxies with \"registry snapshot inspect\", and for clients that "
                    + "need a mesh certificate, such as Traefik with connectAware");
        }
        if (config.ui().enabled() && config.http().allowedHosts().isEmpty()) {
            unchecked.add("The DNS names under which browsers open the web UI: add them to "
                    + "http_config.allowed_hosts when you switch");
        }
    }

    private void checkData(AgentConfig config) {
        try {
            Path dataDir = accessibleDataDir();
            if (dataDir != null) {
                AclOmissionCheck.error(config, dataDir).ifPresent(rejected::add);
            }
            Optional<String> conflict =
                    dataDir == null || !config.node().server() ? Optional.empty() : ConsulFingerprint.error(dataDir);
            if (conflict.isPresent()) {
                rejected.add(conflict.get());
                return;
            }
            Optional<String> ignoredData = dataDir == null ? Optional.empty() : ConsulMigration.importWarning(dataDir);
            ignoredData.ifPresent(warnings::add);
            if (config.node().server()
                    && (dataDir == null || ignoredData.isEmpty() || ConsulMigration.isAwaitingRestore(dataDir))) {
                new RestoreCheck(config, warnings, rejected).run(dataDir);
            }
        } catch (IOException e) {
            unchecked.add(IMPORT_SUBJECT + DurableFiles.explain(e));
        }
    }

    /** Returns null, and reports why, if the data directory cannot be examined. */
    private @Nullable Path accessibleDataDir() {
        String name = settings.path("data_dir").asString("");
        if (name.isEmpty()) {
            warnings.add("data_dir is not set, and the agent does not start without it. To check "
                    + "whether Consul's data would be imported, pass Consul's -data-dir flag");
            return null;
        }
        Path dataDir = Path.of(name);
        if (!Files.notExists(dataDir) && !Files.isExecutable(dataDir)) {
            unchecked.add(IMPORT_SUBJECT + "this user cannot read " + dataDir);
            return null;
        }
        return dataDir;
    }

    /** Warns about settings that a running Consul cluster can do without, unlike a new cluster. */
    private void checkClusterFormation(AgentConfig config) {
        int expectedServers = config.server().bootstrapExpect();
        if (config.node().server() && expectedServers == 0) {
            warnings.add("bootstrap_expect is not set on this server. The servers form a new cluster, "
                    + "which cannot elect a leader unless enough servers have this "
                    + "setting. Set it to the number of servers, on every server");
        }
        var addresses = new ArrayList<>(config.gossip().retryJoin());
        addresses.addAll(config.gossip().startJoin());
        if (expectedServers != 1
                && config.gossip().autoJoin().isEmpty()
                && addresses.stream().allMatch(address -> isInOwnDomain(address, config))) {
            String cause = addresses.isEmpty()
                    ? "retry_join is not set"
                    : "Only a running cluster resolves " + String.join(" and ", addresses);
            warnings.add(cause
                    + ", and Consul's list of members is not imported. This agent stays "
                    + "alone unless another agent joins it. List the servers' addresses in retry_join");
        }
    }

    private static boolean isInOwnDomain(String address, AgentConfig config) {
        return Stream.of(config.dns().domain(), config.dns().altDomain())
                .filter(domain -> !domain.isEmpty())
                .map(domain -> "(?i).+\\." + Pattern.quote(domain) + "\\.?(:\\d+)?")
                .anyMatch(address::matches);
    }

    private void checkAutoJoin(String key, AutoJoinEntry entry, List<String> sectionIfEmpty) {
        if (entry.runsCommand()) {
            unchecked.add(
                    "Whether \"%s\" in %s prints addresses: run the command as the agent's user".formatted(entry, key));
            return;
        }
        try {
            entry.lookUp(System.getenv());
        } catch (IOException e) {
            List<String> section = e instanceof NoAddressesException ? sectionIfEmpty : rejected;
            section.add(
                    "%s: failed to look up \"%s\": %s. Check the entry and its permissions, and run this check with the agent's environment"
                            .formatted(key, entry, e.getMessage()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            rejected.add("%s: the lookup of \"%s\" was interrupted".formatted(key, entry));
        }
    }

    private void checkFederation(AgentConfig config) {
        boolean joinsWan = config.wan().joinsOthers();
        String oneWayRule = "WAN join is one-way, so this server reaches only the datacenters in its own "
                + "retry_join_wan. List the servers of every other datacenter that \"consul members -wan\" shows";
        if (joinsWan) {
            warnings.add("A " + oneWayRule);
        } else {
            unchecked.add("Whether there are other datacenters: a " + oneWayRule);
        }
        if (joinsWan && !settings.path("encrypt").asString("").isEmpty()) {
            warnings.add("A rotation of the gossip key changes only one datacenter. The others keep the "
                    + "old key and can become unreachable. Repeat each keyring command in "
                    + "every datacenter before you run the next");
        }
    }
}
