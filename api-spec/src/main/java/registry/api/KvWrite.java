package registry.api;

import org.jspecify.annotations.Nullable;

/**
 * A write to the key-value store.
 *
 * @param index the modify index that the check-and-set verbs expect, or 0 if the key must not exist
 * @param session the ID of the session for {@code LOCK} and {@code UNLOCK}
 */
public record KvWrite(
        Verb verb,
        String key,
        byte @Nullable [] value,
        long flags,
        long index,
        @Nullable String session) {
    public enum Verb {
        SET,
        CAS,
        LOCK,
        UNLOCK,
        DELETE,
        DELETE_CAS,
        DELETE_TREE;

        public boolean isDelete() {
            return this == DELETE || this == DELETE_CAS || this == DELETE_TREE;
        }
    }
}
