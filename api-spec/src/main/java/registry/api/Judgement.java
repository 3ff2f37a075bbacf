package registry.api;

import com.fasterxml.jackson.annotation.JsonValue;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * How the whole cluster is, and what is wrong with it.
 *
 * @param message one sentence: what users of the services notice
 * @param leader whether the servers have a leader; without one the rest is the last known state
 * @param complete whether the caller may see all that counts
 * @param problems the worst first; nothing that is well
 */
public record Judgement(
        State state,
        String message,
        boolean leader,
        boolean complete,
        int services,
        List<Finding> problems) {
    /** The worst one first. */
    public enum State {
        DOWN,
        FLAPPING,
        DEGRADED,
        MAINTENANCE,
        /** Nothing is wrong that the caller may see, but some is hidden. */
        UNKNOWN,
        HEALTHY;

        @JsonValue
        public String word() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    public enum Subject {
        SERVERS,
        SERVICE,
        HAPROXY,
        NODE;

        @JsonValue
        public String word() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /**
     * Something that is not well.
     *
     * @param name of the service or node; empty for the servers
     * @param message a sentence with the name
     * @param healthy how many instances of a service are well
     * @param suppressed whether the finding about a node names this service already
     * @param causes those that keep most instances out first, at most {@link #MAX_CAUSES}
     */
    public record Finding(
            State state,
            Subject kind,
            String name,
            String message,
            @Nullable Instant since,
            int healthy,
            int instances,
            boolean suppressed,
            List<Cause> causes) {
        public static final int MAX_CAUSES = 5;

        /** The same with a time, if it has none. */
        public Finding since(@Nullable Instant other) {
            Instant time = since == null ? other : since;
            return new Finding(
                    state, kind, name, message, time, healthy, instances, suppressed, causes);
        }

        /** About what has no instances. */
        public static Finding of(
                State state, Subject kind, String name, String message, @Nullable Instant since) {
            return new Finding(state, kind, name, message, since, 0, 0, false, List.of());
        }
    }

    /**
     * A check that keeps instances from being well.
     *
     * @param output its first line; of maintenance the reason
     * @param changes within the last minute, when there are so many that the check flaps; else 0
     * @param instances IDs of the instances on its node
     * @param remediation what to do, with a command; empty when that is not known
     */
    public record Cause(
            String node,
            String checkId,
            String name,
            String status,
            @Nullable Instant since,
            String output,
            int changes,
            List<String> instances,
            String remediation) {}
}
