package registry.agent.local;

import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import registry.agent.config.ServiceDefinition;
import registry.api.AgentService;
import registry.api.json.Json;
import registry.common.util.Sha256;

/** A service of this node. Guarded by {@link LocalTables}. */
final class LocalService {
    final ServiceDefinition definition;
    final LocalState.Source source;

    /** Ids of its checks, listed in its definition or added later. */
    final TreeSet<String> checkIds = new TreeSet<>(String.CASE_INSENSITIVE_ORDER);

    /**
     * The service as the agent shows it. Its tags may come from the catalogue when the definition
     * allows others to override them.
     */
    AgentService view;

    @Nullable AgentService hashed;

    LocalService(ServiceDefinition definition, LocalState.Source source, String datacenter) {
        this.definition = definition;
        this.source = source;
        this.view = ServiceMapper.agentService(definition, datacenter);
    }

    /** With a hash that changes when anything of it does, and is the same after a restart. */
    AgentService hashed() {
        if (hashed == null) {
            String hash = Sha256.hex(Json.write(view), 8);
            hashed = view.withHash(hash);
        }
        return hashed;
    }
}
