package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;

/**
 * The results or events that a watch's handler has already processed. The watch uses this state to
 * decide whether to call the handler for a result.
 */
final class WatchState {
    /**
     * The maximum number of remembered event IDs. It is larger than the agent's event buffer, so
     * that an event that is still in the buffer is not handled twice.
     */
    private static final int MAX_EVENTS = 512;

    /**
     * The watch types that read the KV store. Their results are not affected when this node
     * registers its services again after a restart.
     */
    private static final Set<String> KV_TYPES = Set.of("key", "keyprefix");

    /**
     * The fields that are ignored when a result is compared with the state of an earlier run. These
     * indexes can change when a node registers again, even if its data is unchanged.
     */
    private static final Set<String> INDEX_FIELDS = Set.of("CreateIndex", "ModifyIndex");

    private final boolean isEventWatch;
    private final Consumer<String> save;

    /** The IDs of the most recently seen events, oldest first. */
    private final Set<String> eventIds = new LinkedHashSet<>();

    /**
     * The digest of the last handled result, or an empty string if there is none. For an event
     * watch, this field instead holds the IDs of the seen events, separated by spaces.
     */
    private String digest;

    /**
     * The digest of the last result with its indexes, or null until this run has handled or skipped
     * a result. Only the indexes reveal a change that was undone between two queries, and a handler
     * that queries the API itself may have seen that change.
     */
    private @Nullable String exactDigest;

    private boolean first;
    private boolean restored;
    private boolean hasCallFailed;

    /**
     * Creates or restores the state of a watch.
     *
     * @param saved the state that was stored by an earlier run, or null if the watch is new
     * @param save the callback that persists the state across restarts
     */
    WatchState(String type, @Nullable String saved, Consumer<String> save) {
        this.isEventWatch = type.equals("event");
        this.save = save;
        this.first = saved == null;
        this.restored = saved != null && !isEventWatch && !KV_TYPES.contains(type);
        this.digest = saved == null ? "" : saved;
        if (isEventWatch && !digest.isEmpty()) {
            eventIds.addAll(List.of(digest.split(" ")));
        }
    }

    /**
     * Returns the part of a result that the handler has not processed yet, or null if nothing is
     * new.
     *
     * <p>For an event watch, this is the list of unseen events. A new event watch marks the events
     * of its first result as seen and returns null, because they were fired before the watch
     * started. For other watches, this is the whole result if it differs from the last handled one.
     */
    @Nullable JsonNode changesIn(JsonNode result) {
        if (!isEventWatch) {
            String exact = digest(result);
            boolean same =
                    exactDigest == null
                            ? digest(withoutIndexes(result.deepCopy())).equals(digest)
                            : exact.equals(exactDigest);
            if (same) {
                exactDigest = exact;
            }
            restored &= !same;
            return same ? null : result;
        }
        ArrayNode newEvents = JsonNodeFactory.instance.arrayNode();
        result.valueStream()
                .filter(event -> !eventIds.contains(event.path("ID").asText()))
                .forEach(newEvents::add);
        if (first) {
            markHandled(result);
            return null;
        }
        return newEvents.isEmpty() ? null : newEvents;
    }

    /**
     * Returns whether the current result is the first one since an agent restart and differs from
     * the stored state. Such a difference may be temporary, because this node may not have
     * registered its services again yet.
     *
     * <p>This method returns true at most once. It always returns false for KV and event watches.
     */
    boolean takeRestored() {
        boolean wasRestored = restored;
        restored = false;
        return wasRestored;
    }

    /**
     * Clears the stored state before a call, so that a restart repeats an unfinished call. The
     * handler may have applied its input even if the data then returns to the last handled result.
     */
    void markStarted() {
        if (!isEventWatch) {
            save.accept("");
        }
    }

    /**
     * Records that the current call has failed, so that a restart repeats it. The shutdown may have
     * caused the failure, because an init system can signal the handler together with the agent.
     */
    void markFailed() {
        hasCallFailed = true;
    }

    /** Records that the handler has processed a result, and persists the state. */
    void markHandled(JsonNode result) {
        first = false;
        restored = false;
        if (isEventWatch) {
            result.forEach(event -> eventIds.add(event.path("ID").asText()));
            while (eventIds.size() > MAX_EVENTS) {
                eventIds.remove(eventIds.iterator().next());
            }
            digest = String.join(" ", eventIds);
        } else {
            digest = digest(withoutIndexes(result.deepCopy()));
            exactDigest = digest(result);
        }
        // Events do not survive a restart, so they cannot be repeated.
        save.accept(hasCallFailed && !isEventWatch ? "" : digest);
        hasCallFailed = false;
    }

    private static String digest(JsonNode result) {
        return UUID.nameUUIDFromBytes(Json.write(result)).toString();
    }

    private static JsonNode withoutIndexes(JsonNode result) {
        if (result instanceof ObjectNode object) {
            object.properties()
                    .removeIf(field ->
                            INDEX_FIELDS.contains(field.getKey()) && field.getValue().isNumber());
        }
        result.forEach(WatchState::withoutIndexes);
        return result;
    }
}
