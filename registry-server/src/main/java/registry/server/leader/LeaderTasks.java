package registry.server.leader;

import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.server.acl.AclOp;
import registry.server.acl.AclRequestParser;
import registry.server.acl.AclTables;
import registry.server.kv.KvOp;
import registry.server.kv.KvTable;
import registry.server.leader.LeaderLoop.LeaderTask;
import registry.server.rpc.Proposer;
import registry.server.session.SessionOp;
import registry.server.session.SessionTimers;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.RestoreTable;
import registry.server.state.StateStore;

/**
 * Duties of the leader that look for one kind of due work, and say when they are to look again.
 *
 * @param time of new commands, in milliseconds
 */
public record LeaderTasks(StateStore store, Proposer proposer, LongSupplier time) {
    private static final Logger log = LoggerFactory.getLogger(LeaderTasks.class);
    private static final Duration REAP_INTERVAL = Duration.ofSeconds(30);

    /** Forgets deletions older than {@code ttl}, all that are due in one command. */
    public Duration reapTombstones(Duration ttl) {
        if (KvTable.hasExpired(store.current(), time.getAsLong(), ttl.toMillis())) {
            proposer.propose(new KvOp.Reap(ttl.toMillis()));
        }
        return REAP_INTERVAL;
    }

    /** Removes unfinished restores that have received nothing for a while. */
    public Duration reapRestores() {
        String abandoned = RestoreTable.abandoned(store.current(), time.getAsLong());
        if (abandoned != null) {
            proposer.propose(new RestoreOp.Drop(abandoned));
            log.info("a restore was given up: id={}", abandoned);
        }
        return REAP_INTERVAL;
    }

    /**
     * Proposes to end sessions whose TTL has passed. The state machine compares with the command's
     * own time, so a renewal that stands earlier in the log counts. At the start of a term every
     * session gets its full TTL.
     */
    public LeaderTask endSessions(SessionTimers timers) {
        var begun = new AtomicLong();
        return new LeaderTask(
                "sessions",
                term -> {
                    if (begun.get() != term) {
                        if (timers.nextDeadline().isPresent()) {
                            proposer.propose(new SessionOp.ResetTtls(term));
                        }
                        begun.set(term);
                    }
                    List<String> due = timers.due();
                    if (!due.isEmpty()) {
                        Object ended = proposer.propose(new SessionOp.Expire(due));
                        log.info("sessions expired: count={}", ended);
                    }
                    return until(timers.nextDeadline());
                });
    }

    /**
     * Creates the tokens and policies that always exist once access control is on, and removes
     * expired tokens.
     *
     * @param management secret of the configured management token; empty for none
     */
    public Duration keepTokens(String management) {
        if (!AclTables.hasBegun(store.current(), management)) {
            proposer.propose(AclRequestParser.begin(management));
        }
        if (store.current().get(AclTables.POLICIES, AclTables.READ_ONLY.id()) == null) {
            proposer.propose(new AclOp.PutPolicy(AclTables.READ_ONLY, true));
        }
        List<String> due = AclTables.due(store.current(), time.getAsLong());
        if (!due.isEmpty()) {
            proposer.propose(new AclOp.DeleteTokens(due));
            log.info("tokens expired: count={}", due.size());
        }
        return until(AclTables.nextDeadline(store.current()));
    }

    /** At most a second: no deadline that is set in the meantime comes before that. */
    private Duration until(OptionalLong deadline) {
        long wait = deadline.orElse(Long.MAX_VALUE) - time.getAsLong();
        return Duration.ofMillis(Math.clamp(wait, 5, 1_000));
    }
}
