package registry.api;

import org.jspecify.annotations.Nullable;

/**
 * A write to the key-value store.
 *
 * @param index the modify index that the key must have for {@code CAS} and {@code DELETE_CAS} to succeed. The value 0
 *     requires that the key does not exist. {@code DELETE_CAS} of a missing key succeeds with any index.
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
