package registry.server.faults;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.server.raft.Wire;

/**
 * A checker that verifies Raft's election invariants by inspecting intercepted messages. Each term must have at most
 * one leader. A server must vote at most once per term, and must remember its vote after a crash.
 */
final class RaftInvariantChecker {
    /** A vote that a server has granted. */
    record Vote(long term, String candidate) {}

    private final Map<Long, String> leaders = new ConcurrentHashMap<>();
    private final Map<String, Vote> votes = new ConcurrentHashMap<>();
    private final List<String> violations = new CopyOnWriteArrayList<>();
    private volatile Consumer<String> onVote = voter -> {};

    /**
     * Sets a listener that is called with the voter's name whenever a vote is granted, before the response reaches the
     * candidate.
     */
    void onVote(Consumer<String> listener) {
        onVote = listener;
    }

    /**
     * Inspects a request. Returns a value to pass to {@link #onResponse}, or null if the response is not of interest.
     */
    @Nullable
    Object onRequest(byte type, byte[] body) {
        Wire.leadership(type, body).ifPresent(this::recordLeader);
        return Wire.candidacy(type, body).orElse(null);
    }

    private void recordLeader(Wire.Leadership leadership) {
        String known = leaders.putIfAbsent(leadership.term(), leadership.leader());
        if (known != null && !known.equals(leadership.leader())) {
            violations.add(
                    "term %d has two leaders: %s and %s".formatted(leadership.term(), known, leadership.leader()));
        }
    }

    void onResponse(String voter, Object request, byte[] reply) {
        if (!(request instanceof Wire.Candidacy candidacy) || !Wire.grantsVote(reply)) {
            return;
        }
        Vote vote = new Vote(candidacy.term(), candidacy.candidate());
        Vote last = votes.put(voter, vote);
        if (last != null && last.term() == vote.term() && !last.equals(vote)) {
            violations.add("%s voted twice: %s and %s".formatted(voter, last, vote));
        }
        onVote.accept(voter);
    }

    /**
     * Records a violation if the term and vote on a restarting server's disk show that the server has lost the last
     * vote that it granted.
     */
    void onRestart(String server, long term, String votedFor) {
        Vote granted = votes.get(server);
        if (granted == null) {
            return;
        }
        boolean persisted = term > granted.term() || (term == granted.term() && votedFor.equals(granted.candidate()));
        if (!persisted) {
            violations.add("%s lost %s: its disk has term %d, vote %s".formatted(server, granted, term, votedFor));
        }
    }

    /** Discards the recorded vote of a server whose disk was wiped, because the server rejoins with a new Raft ID. */
    void onWipe(String server) {
        votes.remove(server);
    }

    List<String> violations() {
        return List.copyOf(violations);
    }
}
