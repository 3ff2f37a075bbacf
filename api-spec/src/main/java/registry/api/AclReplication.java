package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Instant;
import java.util.List;
import registry.api.json.Json;
import tools.jackson.databind.annotation.JsonSerialize;
import tools.jackson.databind.util.StdConverter;

/**
 * The status of ACL replication from the primary datacenter, as the leader reports it.
 *
 * @param running whether replication is active. It stays true while the primary datacenter is not responding.
 * @param replicatedIndex the primary datacenter's index up to which policies, roles and tokens have been replicated
 * @param lastSuccess when the local copy was last known to be up to date, or {@link #NEVER} if the current leader has
 *     not replicated yet
 * @param secondsAgo the seconds since {@code lastSuccess}, measured by the leader's clock. Before the first success,
 *     this is the time since the leader was elected.
 * @param lastError when replication last failed, or {@link #NEVER}
 * @param conflicts the objects that are not replicated because they conflict with local objects
 */
public record AclReplication(
        boolean enabled,
        boolean running,
        String sourceDatacenter,
        String replicationType,
        long replicatedIndex,
        long replicatedRoleIndex,
        long replicatedTokenIndex,
        @JsonSerialize(converter = TimeFormat.class) Instant lastSuccess,
        @JsonInclude(JsonInclude.Include.NON_DEFAULT) long secondsAgo,
        @JsonSerialize(converter = TimeFormat.class) Instant lastError,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String lastErrorMessage,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> conflicts) {
    /** Go's zero time, which Consul reports for an event that has not happened. */
    public static final Instant NEVER = Instant.parse("0001-01-01T00:00:00Z");

    /** The status in a datacenter that does not replicate ACLs. */
    public static final AclReplication NONE = new AclReplication(
            /* enabled= */ false,
            /* running= */ false,
            /* sourceDatacenter= */ "",
            /* replicationType= */ "",
            /* replicatedIndex= */ 0,
            /* replicatedRoleIndex= */ 0,
            /* replicatedTokenIndex= */ 0,
            /* lastSuccess= */ NEVER,
            /* secondsAgo= */ 0,
            /* lastError= */ NEVER,
            /* lastErrorMessage= */ "",
            /* conflicts= */ List.of());

    /** Returns a copy with the given conflicts. */
    public AclReplication withConflicts(List<String> newConflicts) {
        return new AclReplication(
                enabled,
                running,
                sourceDatacenter,
                replicationType,
                replicatedIndex,
                replicatedRoleIndex,
                replicatedTokenIndex,
                lastSuccess,
                secondsAgo,
                lastError,
                lastErrorMessage,
                newConflicts);
    }

    /** The format that writes {@link #NEVER} exactly as Consul does, without milliseconds. */
    static final class TimeFormat extends StdConverter<Instant, String> {
        @Override
        public String convert(Instant time) {
            return time.equals(NEVER) ? time.toString() : Json.format(time);
        }
    }
}
