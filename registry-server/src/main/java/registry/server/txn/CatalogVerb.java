package registry.server.txn;

import java.util.Locale;
import registry.server.state.Deterministic;

/** The verb of a transaction's operation on a node, service instance or check. */
@Deterministic
enum CatalogVerb {
    GET,
    SET,
    CAS,
    DELETE,
    DELETE_CAS,
    UNKNOWN;

    private final String spelling = name().toLowerCase(Locale.ROOT).replace('_', '-');

    /** Returns the verb with exactly this spelling, such as {@code delete-cas}, or else {@link #UNKNOWN}. */
    static CatalogVerb of(String spelling) {
        for (CatalogVerb verb : values()) {
            if (verb.spelling.equals(spelling)) {
                return verb;
            }
        }
        return UNKNOWN;
    }

    boolean isUpsert() {
        return this == SET || this == CAS;
    }

    boolean isDelete() {
        return this == DELETE || this == DELETE_CAS;
    }
}
