package registry.server.health.summary;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * The Raft voters as seen by this server.
 *
 * @param hasLeader whether this server is the leader or is connected to it
 * @param voters the number of voters; 0 before the cluster is bootstrapped
 * @param unavailable the unavailable voters by name
 * @param disconnected the addresses of live voters to which this server has no connection
 */
record Servers(boolean hasLeader, int voters, SortedMap<String, Absent> unavailable, SortedSet<String> disconnected) {
    int available() {
        return voters - unavailable.size();
    }

    int quorum() {
        return voters / 2 + 1;
    }

    /** Returns a copy with placeholders for the unavailable voters that may not be named. */
    Servers naming(Predicate<String> mayName) {
        var named = new TreeMap<String, Absent>();
        unavailable.forEach((name, absent) -> {
            if (mayName.test(name)) {
                named.put(name, absent);
            } else {
                named.put(
                        "(hidden " + (named.size() + 1) + ")",
                        new Absent(absent.reason(), absent.since(), /* isHidden= */ true));
            }
        });
        return new Servers(hasLeader, voters, named, disconnected);
    }

    /** Returns the names of the unavailable voters, without placeholders. */
    List<String> unavailableNames() {
        return unavailable.entrySet().stream()
                .filter(each -> !each.getValue().isHidden())
                .map(Map.Entry::getKey)
                .toList();
    }

    /** The reason why a voter is unavailable. */
    enum Absence {
        /** Gossip does not list the server as alive. */
        UNREACHABLE,
        /** A member with the server's name is alive, but it has a different ID. */
        DATA_LOST,
        /** The server is alive, but the leader has no connection to its server port. */
        DISCONNECTED,
        /** The server is alive and connected, but Autopilot reports it as unhealthy. */
        UNHEALTHY
    }

    /**
     * An unavailable voter.
     *
     * @param since when it became unavailable; {@link Instant#EPOCH} or earlier if unknown
     * @param isHidden whether the voter is listed under a placeholder instead of its name
     */
    record Absent(Absence reason, Instant since, boolean isHidden) {
        Absent(Absence reason, Instant since) {
            this(reason, since, /* isHidden= */ false);
        }
    }
}
