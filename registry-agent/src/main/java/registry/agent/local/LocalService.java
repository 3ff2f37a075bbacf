package registry.agent.local;

import java.util.List;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import registry.agent.config.ServiceDefinition;
import registry.api.AgentService;
import registry.api.json.Json;
import registry.common.util.Sha256;

/** A service registered on this node. Mutable state is guarded by the {@link LocalTables} lock. */
final class LocalService {
    final ServiceDefinition definition;
    final LocalState.Source source;

    /** The IDs of the service's checks, both embedded in its definition and standalone. */
    final TreeSet<String> checkIds = new TreeSet<>(LocalTables.ID_ORDER);

    /**
     * The service as the agent API returns it. With {@code enable_tag_override}, the tags may come from the catalog.
     */
    AgentService view;

    /** Whether the change in progress is the first to register this ID. See {@link AddedChecks}. */
    boolean isNew = true;

    private @Nullable AgentService hashed;

    /** The charge in {@link LocalMemory}, or 0 until it is needed. */
    long memoryBytes;

    LocalService(ServiceDefinition definition, LocalState.Source source, String datacenter) {
        this.definition = definition;
        this.source = source;
        this.view = ServiceMapper.agentService(definition, datacenter);
    }

    /**
     * Returns whether a definition gives an ID to another service with another token. The new service does not inherit
     * any checks, because the old token may have no permission for it.
     */
    static boolean isTakeover(ServiceDefinition old, ServiceDefinition replacement) {
        return !old.name().equals(replacement.name()) && !old.token().equals(replacement.token());
    }

    /**
     * Returns whether tags from the catalog remain valid when a file replaces this service: both definitions come from
     * files, allow the override, and have the same name and tags.
     */
    boolean keepsOverriddenTags(LocalService replacement) {
        return source == LocalState.Source.FILE
                && replacement.source == source
                && definition.enableTagOverride()
                && replacement.definition.enableTagOverride()
                && definition.name().equals(replacement.definition.name())
                && definition.tags().equals(replacement.definition.tags());
    }

    /** Replaces the tags with those from the catalog. */
    void overrideTags(List<String> tags) {
        view = view.withTags(tags);
        hashed = null;
    }

    String group() {
        return LocalTables.group(definition.id());
    }

    /** Returns the service with its content hash, which is stable across restarts. */
    AgentService hashed() {
        if (hashed == null) {
            String hash = Sha256.hex(Json.write(view), 8);
            hashed = view.withHash(hash);
        }
        return hashed;
    }
}
