package registry.agent;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.config.ConfigWatcher;
import registry.agent.config.LoadedConfig;
import registry.agent.config.WatchDefinition;
import registry.agent.config.WatchType;
import registry.agent.dns.DnsServer;
import registry.agent.http.HttpApi;
import registry.agent.local.LocalState;
import registry.agent.log.AgentLog;
import registry.agent.watch.WatchRunner;
import registry.api.ApiException;
import registry.common.os.DiskIo;
import registry.common.os.DurableFiles;
import registry.rpc.transport.TlsSelfTest;
import registry.rpc.transport.TransportTls;

/**
 * Rereads the configuration and applies the settings that can change at runtime.
 *
 * @param loaded the configuration that the agent started with
 * @param tls the TLS settings of the server RPC port, or null if it does not use TLS
 * @param watches the watch runner, or null if the HTTP API is disabled
 * @param configWatcher the file watcher, or null if {@code auto_reload_config} is disabled
 * @param watchWarning receives a message if a health watch is not running, and otherwise an empty string
 */
record ConfigReloader(
        ConfigSources sources,
        LoadedConfig loaded,
        NodeStorage data,
        LocalState local,
        HttpApi http,
        DnsServer dns,
        @Nullable TransportTls tls,
        @Nullable WatchRunner watches,
        @Nullable ConfigWatcher configWatcher,
        Consumer<String> watchWarning) {
    private static final Logger log = LoggerFactory.getLogger(ConfigReloader.class);

    /**
     * Reloads the configuration, and returns the changed keys that require a restart.
     *
     * @throws ApiException if the new configuration is invalid, in which case it is not applied; if the persisted
     *     tokens cannot be read; or if the TLS files cannot be loaded, in which case all other settings are applied
     */
    List<String> run() {
        LoadedConfig reloaded = read();
        if (sources.paths().isEmpty()) {
            log.warn(
                    "no configuration files to reload; to load files, restart the agent with -config-dir or -config-file");
        }
        reloaded.warnings().forEach(warning -> log.warn("{}", warning));
        reloaded.errors().forEach(error -> log.error("{}", error));
        AgentConfig next = reloaded.config();
        List<String> restartKeys = new ArrayList<>(loaded.changesRequiringRestart(reloaded));
        // A new gossip key that has already been installed through the keyring API does not require a restart.
        if (data.keyring.keys().contains(reloaded.settings().path("encrypt").asString(""))) {
            restartKeys.remove("encrypt");
        }
        if (!restartKeys.isEmpty()) {
            log.warn(
                    "some configuration changes need a restart to take effect: keys={}", String.join(",", restartKeys));
        }
        local.reload(next.definitions());
        reloadTokens(next);
        reloadWatches(reloaded);
        local.updateNode(next.catalogNode(data.node.id()));
        local.discardCheckOutput(next.checks().discardOutput());
        AgentLog.setLevel(next.log().level());
        http.reload(next);
        dns.reload(next);
        reloadTls(next);
        log.info("reloaded configuration");
        return restartKeys;
    }

    /**
     * Rereads the configuration without applying it.
     *
     * @throws ApiException if it is invalid
     */
    LoadedConfig read() {
        try {
            return DiskIo.call(() -> ConfigLoader.reload(sources, loaded));
        } catch (ConfigException e) {
            throw new ApiException(ApiException.Kind.INTERNAL, String.valueOf(e.getMessage()), e);
        }
    }

    private void reloadTokens(AgentConfig next) {
        try {
            data.tokens.reload(next.acl().tokens());
        } catch (IOException e) {
            throw new ApiException(
                    ApiException.Kind.INTERNAL,
                    "failed to read the persisted tokens, so only services and checks were reloaded: "
                            + DurableFiles.explain(e),
                    e);
        }
    }

    private void reloadTls(AgentConfig next) {
        // Watch the new paths even if loading fails, because a missing file may still arrive.
        if (configWatcher != null) {
            configWatcher.watch(next.tlsFiles());
        }
        var errors = new ArrayList<String>();
        try {
            http.reloadTls(next);
        } catch (IOException e) {
            errors.add("HTTPS: " + e.getMessage());
        }
        try {
            if (tls != null) {
                TlsSelfTest.beforeReload(
                        tls.inUse(), next.rpcTls(), loaded.config().node().server());
                tls.reload(next.rpcTls());
            }
        } catch (IOException e) {
            errors.add("RPC: " + e.getMessage());
        }
        try {
            // Checks must not adopt a certificate that was just rejected.
            if (errors.isEmpty()) {
                local.reloadTls(next);
            }
        } catch (IOException e) {
            errors.add("checks: " + e.getMessage());
        }
        if (!errors.isEmpty()) {
            throw new ApiException(
                    ApiException.Kind.INTERNAL,
                    "Failed reloading tls configuration, keeping the previous TLS settings for "
                            + String.join("; ", errors)
                            + ". All other settings were reloaded. Correct the TLS files, and reload again");
        }
    }

    void reloadWatches(LoadedConfig next) {
        List<WatchDefinition> definitions = next.config().definitions().watches();
        boolean isHealthWatchSkipped = !next.healthWatchErrors().isEmpty()
                || (watches == null && definitions.stream().anyMatch(each -> each.hasType(WatchType.HEALTH)));
        watchWarning.accept(
                isHealthWatchSkipped
                        ? "notifications are not delivered, because a health watch is misconfigured; see the agent's log"
                        : "");
        if (watches != null) {
            watches.reload(definitions);
        } else if (!definitions.isEmpty()) {
            log.warn("watches are disabled because they require the HTTP API; set ports.http or ports.https");
        }
    }
}
