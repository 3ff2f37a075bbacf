package registry.agent.token;

import static registry.common.identity.MembershipView.CLUSTER_ID;
import static registry.common.identity.MembershipView.NODE_INDEX;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import registry.common.identity.MembershipView;
import registry.server.acl.StateTokenResolver;

/** The only writer of this node's gossiped metadata. It merges the entries of the agent's components. */
public final class MemberMetadataPublisher {
    private static final String UNKNOWN_NODE_INDEX = "0";

    private final Consumer<SortedMap<String, String>> gossip;

    @GuardedBy("this")
    private final SortedMap<String, String> agentMetadata = new TreeMap<>();

    @GuardedBy("this")
    private SortedMap<String, String> callerMetadata = new TreeMap<>();

    @GuardedBy("this")
    private String publishedClusterId = "";

    /**
     * Creates a publisher that adds the digest of {@code secret} to this node's gossiped metadata.
     *
     * @param gossip replaces all of this node's gossiped metadata, without blocking
     * @param secret the secret of this node's automatically generated ACL token
     */
    public MemberMetadataPublisher(Consumer<SortedMap<String, String>> gossip, String secret) {
        this.gossip = gossip;
        agentMetadata.put(StateTokenResolver.NODE_METADATA_KEY, StateTokenResolver.digest(secret));
        agentMetadata.put(NODE_INDEX, UNKNOWN_NODE_INDEX);
    }

    /**
     * Publishes {@code metadata} in place of that of the previous call, together with this agent's own entries. Resets
     * the node index if the cluster ID has changed. Does not block.
     */
    public synchronized void publish(SortedMap<String, String> metadata) {
        callerMetadata = metadata;
        String clusterId = agentMetadata.getOrDefault(CLUSTER_ID, metadata.getOrDefault(CLUSTER_ID, ""));
        if (!publishedClusterId.isEmpty() && !publishedClusterId.equals(clusterId)) {
            // An index from the previous cluster could exceed that of the name's new owner.
            agentMetadata.put(NODE_INDEX, UNKNOWN_NODE_INDEX);
        }
        publishedClusterId = clusterId;
        var all = new TreeMap<>(metadata);
        all.putAll(agentMetadata);
        gossip.accept(all);
    }

    /**
     * Adds the given key-value pairs to this agent's gossip metadata, replacing the values of existing keys. Then
     * publishes all of the metadata.
     */
    public synchronized void announce(Map<String, String> metadata) {
        agentMetadata.putAll(metadata);
        publish(callerMetadata);
    }

    /**
     * Replaces the entries of this node's gossiped metadata whose keys start with {@code prefix}, and publishes the
     * result. Only {@link MembershipView#MAX_REPORTS} entries of {@code metadata} are used, and those that are already
     * published take precedence. The empty key, which stands for the node itself, is used in addition. Their keys and
     * values are truncated to 200 characters, and the prefix is prepended to each key.
     */
    public synchronized void announce(String prefix, Map<String, String> metadata) {
        Map<String, String> entries = new TreeMap<>();
        metadata.forEach((key, value) -> entries.put(prefix + "%.200s".formatted(key), "%.200s".formatted(value)));
        Set<String> published = agentMetadata.keySet();
        List<String> selected = entries.keySet().stream()
                .filter(key -> !key.equals(prefix))
                .sorted(Comparator.comparing(key -> !published.contains(key)))
                .limit(MembershipView.MAX_REPORTS)
                .toList();
        entries.keySet().removeIf(key -> !key.equals(prefix) && !selected.contains(key));
        agentMetadata.keySet().removeIf(key -> key.startsWith(prefix));
        agentMetadata.putAll(entries);
        publish(callerMetadata);
    }

    /** Sets one entry of this node's gossiped metadata, or removes it if the value is empty. */
    public synchronized void set(String key, String value) {
        if (!value.equals(agentMetadata.getOrDefault(key, ""))) {
            agentMetadata.compute(key, (_, _) -> value.isEmpty() ? null : value);
            publish(callerMetadata);
        }
    }
}
