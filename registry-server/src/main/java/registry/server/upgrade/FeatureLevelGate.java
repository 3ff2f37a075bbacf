package registry.server.upgrade;

import java.time.Duration;
import java.util.StringJoiner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.ToIntFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * A proposer that keeps a command out of the Raft log until every server can apply it.
 *
 * <p>If the state's feature level is already high enough for a command, the command is proposed without further checks.
 * Otherwise, the leader takes these steps:
 *
 * <ol>
 *   <li>It blocks the addition of voters and learners.
 *   <li>It confirms that a quorum is responding. Without a quorum, the {@code Raise} command of step 4 would stay in
 *       the log uncommitted. The missing servers could be downgraded in the meantime, and {@code Raise} would still be
 *       committed when they return.
 *   <li>It rejects the command unless every voter and learner supports the new level. For an unreachable server, it
 *       uses the level that was last recorded for that server.
 *   <li>It commits {@link FeatureLevelOp.Raise} to raise the state's feature level, and only then proposes the command.
 * </ol>
 *
 * <p>A server may still be downgraded while it is unreachable, or after step 3. Such a server stops when it reaches the
 * {@code Raise} command in the log. It never applies the new command, so it can be upgraded again with its existing
 * data.
 *
 * @param proposer proposes the commands that pass the check
 * @param raiser proposes {@code Raise} without counting it as part of the current request. The commands of a request
 *     are numbered for deduplication. If {@code Raise} had a number, a retry that no longer needs it would number the
 *     other commands differently.
 * @param declaredLevel returns the feature level that is declared for a command's type
 * @param supportedLevel the highest feature level that this build supports
 */
public record FeatureLevelGate(
        Proposer proposer,
        Consumer<Op<?>> raiser,
        StateStore store,
        Consensus consensus,
        ToIntFunction<Op<?>> declaredLevel,
        int supportedLevel)
        implements Proposer {
    private static final Logger log = LoggerFactory.getLogger(FeatureLevelGate.class);
    private static final Duration QUORUM_TIMEOUT = Duration.ofSeconds(10);

    @Override
    public <R> R propose(Op<R> op) {
        State state = store.current();
        int needed = op.featureLevelIn(state);
        if (state.featureLevel() < supportedLevel) {
            needed = Math.max(needed, Math.max(declaredLevel.applyAsInt(op), FeatureLevels.usedBy(op)));
        }
        if (needed > state.featureLevel()) {
            raiseTo(needed);
        }
        return proposer.propose(op);
    }

    private void raiseTo(int level) {
        // Fail early if a server does not support the level. The check is repeated below, while new
        // members are blocked from joining.
        requireSupport(level);
        consensus.withoutNewMembers(() -> {
            if (store.current().featureLevel() < level) {
                confirmQuorum();
                requireSupport(level);
                raiser.accept(new FeatureLevelOp.Raise(level));
                log.info(
                        "feature level raised; servers that support only a lower level can no longer join: level={}",
                        level);
            }
        });
    }

    private void confirmQuorum() {
        try {
            consensus.readIndex().get(QUORUM_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            throw ApiException.noLeader();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw ApiException.noLeader();
        }
    }

    private void requireSupport(int level) {
        if (!consensus.isReadyLeader()) {
            throw ApiException.noLeader();
        }
        if (level > supportedLevel) {
            throw ApiException.rejected(
                    "the request needs feature level %d, but the leader supports only level %d; upgrade all servers",
                    level, supportedLevel);
        }
        State state = store.current();
        var names = new StringJoiner(", ");
        var removals = new StringJoiner("; ");
        for (Consensus.PeerLevel server : consensus.featureLevels()) {
            int serverLevel = ServerLevelTable.levelOf(state, server);
            if (serverLevel >= level) {
                continue;
            }
            Consensus.Peer peer = server.peer();
            String name = peer.node().isEmpty() ? peer.id() : peer.node();
            if (server.level().isPresent()) {
                names.add("%s (level %d)".formatted(name, serverLevel));
                removals.add("run \"registry leave\" on " + name);
            } else {
                names.add("%s (level %d, unreachable)".formatted(name, serverLevel));
                removals.add("run \"registry operator raft remove-peer -id=%s\" for %s".formatted(peer.id(), name));
            }
        }
        if (names.length() > 0) {
            throw ApiException.rejected(
                    "the request needs feature level %d, which these servers do not support: %s. Upgrade them, or remove them from the cluster: %s",
                    level, names, removals);
        }
    }
}
