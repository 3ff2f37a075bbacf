package registry.agent.watch;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.config.WatchType;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;

/**
 * The results that a watch has seen, which decide whether it calls its handler. {@code X-Consul-Index} cannot decide
 * that: it can rise or fall while the result is unchanged, and it stays equal if the result changes because of the
 * token's permissions.
 */
sealed interface WatchState {
    /** Records a result as seen, and returns the handler's input, or null if nothing is new. */
    @Nullable
    JsonNode takeChanges(JsonNode result);

    /**
     * Returns the state for a watch of the given type. Only an event watch stores its state.
     *
     * @param saved the state that an earlier run stored, or null if there is none
     * @param save the callback that persists the state
     */
    static WatchState of(WatchType type, @Nullable String saved, Consumer<String> save) {
        return type == WatchType.EVENT ? new SeenEvents(saved, save) : new LastResult();
    }

    /**
     * Passes on the first result, and each result that differs from the previous one. The comparison includes
     * {@code ModifyIndex}, which reveals a change that was undone between two queries. A handler that queries the API
     * itself may have seen that change.
     */
    final class LastResult implements WatchState {
        private @Nullable UUID digest;

        @Override
        public @Nullable JsonNode takeChanges(JsonNode result) {
            UUID previous = digest;
            digest = UUID.nameUUIDFromBytes(Json.write(result));
            return digest.equals(previous) ? null : result;
        }
    }

    /**
     * Passes on an empty list for the first result, and then each new event. Consul's first call replays past events,
     * so handlers such as consul-alerts discard that call.
     */
    final class EmptyThenNewEvents implements WatchState {
        private final SeenEvents seen = new SeenEvents(null, _ -> {});

        @Override
        public @Nullable JsonNode takeChanges(JsonNode result) {
            boolean isFirst = seen.isNewWatch;
            JsonNode unseen = seen.takeChanges(result);
            return isFirst ? Json.mapper().createArrayNode() : unseen;
        }
    }

    /**
     * Passes on each event at most once, even if other members gossip it again after a restart. A new watch skips the
     * events of its first result, which were fired before it started.
     */
    final class SeenEvents implements WatchState {
        /** Exceeds the size of the agent's event buffer, so that no buffered event is forgotten. */
        private static final int MAX_EVENTS = 512;

        private final SequencedSet<String> ids = new LinkedHashSet<>();
        private final Consumer<String> save;
        private boolean isNewWatch;

        private SeenEvents(@Nullable String saved, Consumer<String> save) {
            this.save = save;
            isNewWatch = saved == null;
            if (saved != null && !saved.isEmpty()) {
                ids.addAll(List.of(saved.split(" ")));
            }
        }

        @Override
        public @Nullable JsonNode takeChanges(JsonNode result) {
            ArrayNode unseen = Json.mapper().createArrayNode();
            for (JsonNode event : result) {
                if (ids.add(event.path("ID").asString(""))) {
                    unseen.add(event);
                }
            }
            while (ids.size() > MAX_EVENTS) {
                ids.removeFirst();
            }
            if (isNewWatch || !unseen.isEmpty()) {
                save.accept(String.join(" ", ids));
            }
            boolean callsHandler = !isNewWatch && !unseen.isEmpty();
            isNewWatch = false;
            return callsHandler ? unseen : null;
        }
    }
}
