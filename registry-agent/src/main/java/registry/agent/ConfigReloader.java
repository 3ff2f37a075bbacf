package registry.agent;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.config.LoadedConfig;
import registry.agent.config.WatchDefinition;
import registry.agent.http.HttpApi;
import registry.agent.local.LocalState;
import registry.agent.log.AgentLog;
import registry.agent.watch.WatchRunner;
import registry.api.ApiException;
import registry.common.os.DiskIo;
import registry.rpc.transport.TransportTls;

/**
 * Reads the configuration again, and lets the parts apply what can change while they run.
 *
 * @param loaded the configuration of the start
 * @param tls of the servers' port; null when it is not used
 * @param watches null when the HTTP API is off
 */
record ConfigReloader(
        ConfigSources sources,
        LoadedConfig loaded,
        NodeStorage data,
        LocalState local,
        HttpApi http,
        @Nullable TransportTls tls,
        @Nullable WatchRunner watches) {
    private static final Logger log = LoggerFactory.getLogger(ConfigReloader.class);

    /**
     * @throws ApiException with file and reason; nothing has changed then
     */
    void run() {
        LoadedConfig read;
        try {
            read = DiskIo.call(() -> ConfigLoader.load(sources));
        } catch (ConfigException e) {
            throw new ApiException(ApiException.Kind.INTERNAL, String.valueOf(e.getMessage()), e);
        }
        read.warnings().forEach(warning -> log.warn("{}", warning));
        read.errors().forEach(error -> log.error("{}", error));
        AgentConfig next = read.config();
        List<String> waiting = loaded.changesForRestart(read);
        // Another key comes by the keyring's own commands, and then into the file.
        if (data.keyring.keys().contains(next.gossip().security().encrypt())) {
            waiting.remove("encrypt");
        }
        if (!waiting.isEmpty()) {
            log.warn("changes that need a restart: keys={}", String.join(",", waiting));
        }
        local.reload(next.definitions());
        watch(next);
        local.updateNode(next.catalogNode(data.node.id()));
        local.discardCheckOutput(next.checks().discardOutput());
        AgentLog.setLevel(next.log().level());
        http.reload(next);
        if (tls != null) {
            tls.reload(next.rpcTls());
        }
        data.tokens.reload(next.acl().tokens());
        log.info("reloaded");
    }

    void watch(AgentConfig from) {
        List<WatchDefinition> definitions = from.definitions().watches();
        if (watches != null) {
            watches.reload(definitions);
        } else if (!definitions.isEmpty()) {
            log.warn("watches need the HTTP API: set ports.http or ports.https");
        }
    }
}
