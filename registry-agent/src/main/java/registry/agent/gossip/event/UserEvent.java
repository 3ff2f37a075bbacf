package registry.agent.gossip.event;

import org.jspecify.annotations.Nullable;

/**
 * A user event, with the JSON format of {@code /v1/event/list} in Consul 1.9.8.
 *
 * @param payload the payload, which is Base64-encoded in JSON; may be null
 * @param nodeFilter a regular expression for node names, or an empty string to match all nodes. Likewise,
 *     {@code serviceFilter} matches service names, and {@code tagFilter} matches the tags of those services.
 * @param lTime the Lamport time, which orders events; 0 in the response to the client that fired the event
 */
public record UserEvent(
        String id,
        String name,
        byte @Nullable [] payload,
        String nodeFilter,
        String serviceFilter,
        String tagFilter,
        int version,
        long lTime) {

    public UserEvent withLTime(long time) {
        return new UserEvent(id, name, payload, nodeFilter, serviceFilter, tagFilter, version, time);
    }
}
