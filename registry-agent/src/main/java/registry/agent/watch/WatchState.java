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

/** What the handler of a watch has seen, and what of a result is new to it. */
final class WatchState {
    /** More than an agent remembers of events. */
    private static final int MAX_EVENTS = 512;

    /** Keys do not depend on how far this node is registered. */
    private static final Set<String> KEYS = Set.of("key", "keyprefix");

    /** They also move when a node registers again as it was. */
    private static final Set<String> INDEXES = Set.of("CreateIndex", "ModifyIndex");

    private final boolean events;
    private final Consumer<String> save;

    /** Of the events seen, the oldest first. */
    private final Set<String> ids = new LinkedHashSet<>();

    /** Of the last result seen; empty before the first. */
    private String digest;

    private boolean first;
    private boolean restored;

    /**
     * @param saved what an earlier process stored; null if the watch is new
     * @param save stores what must be known after a restart
     */
    WatchState(String type, @Nullable String saved, Consumer<String> save) {
        this.events = type.equals("event");
        this.save = save;
        this.first = saved == null;
        this.restored = saved != null && !events && !KEYS.contains(type);
        this.digest = saved == null ? "" : saved;
        if (events && !digest.isEmpty()) {
            ids.addAll(List.of(digest.split(" ")));
        }
    }

    /**
     * The result if it is not the one seen last, or the events that were not seen; null if nothing
     * is new. Everything is new to a new watch but events, which were fired before it began.
     */
    @Nullable JsonNode newIn(JsonNode result) {
        if (!events) {
            boolean same = digest(result).equals(digest);
            restored &= !same;
            return same ? null : result;
        }
        ArrayNode fresh = JsonNodeFactory.instance.arrayNode();
        result.valueStream()
                .filter(event -> !ids.contains(event.path("ID").asText()))
                .forEach(fresh::add);
        if (first) {
            saw(result);
            return null;
        }
        return fresh.isEmpty() ? null : fresh;
    }

    /**
     * True once, for the first difference from what an earlier process saw. It may only be that
     * this node is not registered again yet.
     */
    boolean takeRestored() {
        boolean may = restored;
        restored = false;
        return may;
    }

    /** The handler has dealt with a result. */
    void saw(JsonNode result) {
        first = false;
        restored = false;
        if (events) {
            result.forEach(event -> ids.add(event.path("ID").asText()));
            while (ids.size() > MAX_EVENTS) {
                ids.remove(ids.iterator().next());
            }
            digest = String.join(" ", ids);
        } else {
            digest = digest(result);
        }
        save.accept(digest);
    }

    private static String digest(JsonNode result) {
        return UUID.nameUUIDFromBytes(Json.write(withoutIndexes(result.deepCopy()))).toString();
    }

    private static JsonNode withoutIndexes(JsonNode result) {
        if (result instanceof ObjectNode object) {
            object.properties()
                    .removeIf(member ->
                            INDEXES.contains(member.getKey()) && member.getValue().isNumber());
        }
        result.forEach(WatchState::withoutIndexes);
        return result;
    }
}
