package registry.agent.config;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** A supported type of watch. */
public enum WatchType {
    KEY,
    KEYPREFIX,
    SERVICES,
    NODES,
    SERVICE,
    CHECKS,
    EVENT,
    HEALTH;

    static Optional<WatchType> parse(String text) {
        return Arrays.stream(values())
                .filter(type -> type.name().toLowerCase(Locale.ROOT).equals(text))
                .findFirst();
    }

    /** Returns the parameters that this type accepts in addition to the common ones. */
    Set<String> parameters() {
        return switch (this) {
            case KEY -> Set.of("key");
            case KEYPREFIX -> Set.of("prefix");
            case SERVICES, NODES -> Set.of("filter");
            case SERVICE -> Set.of("service", "tag", "passingonly", "filter");
            case CHECKS -> Set.of("service", "state", "filter");
            case EVENT -> Set.of("name");
            case HEALTH -> Set.of("risk_delay");
        };
    }

    @Nullable
    String requiredParameter() {
        return switch (this) {
            case KEY -> "key";
            case KEYPREFIX -> "prefix";
            case SERVICE -> "service";
            case SERVICES, NODES, CHECKS, EVENT, HEALTH -> null;
        };
    }
}
