package registry.server.txn;

import java.util.Locale;
import registry.server.state.Deterministic;

/** The verb of a transaction's operation on a key. */
@Deterministic
enum KvVerb {
    SET,
    CAS,
    LOCK,
    UNLOCK,
    DELETE,
    DELETE_CAS,
    DELETE_TREE,
    GET,
    GET_OR_EMPTY,
    GET_TREE,
    CHECK_INDEX,
    CHECK_SESSION,
    CHECK_NOT_EXISTS,
    UNKNOWN;

    private final String spelling = name().toLowerCase(Locale.ROOT).replace('_', '-');

    /** Returns the verb with exactly this spelling, such as {@code delete-cas}, or else {@link #UNKNOWN}. */
    static KvVerb of(String spelling) {
        for (KvVerb verb : values()) {
            if (verb.spelling.equals(spelling)) {
                return verb;
            }
        }
        return UNKNOWN;
    }

    boolean returnsValues() {
        return this == GET || this == GET_OR_EMPTY || this == GET_TREE;
    }
}
