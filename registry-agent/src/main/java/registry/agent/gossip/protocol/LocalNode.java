package registry.agent.gossip.protocol;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.common.identity.MembershipView.State;

/**
 * The state that the components of {@link MembershipProtocol} share: this node's record, the clock, the member table,
 * and the pending actions. Each new version of this node's record supersedes all earlier ones. A new version therefore
 * also overrides any state, such as FAILED, that other members have assigned to this node.
 */
final class LocalNode {
    final LocalClock clock;
    final MemberTable table;
    final RandomGenerator random;

    private final List<ProtocolAction> actions = new ArrayList<>();
    private MemberRecord record;

    LocalNode(MemberRecord record, LocalClock clock, MemberTable table, RandomGenerator random) {
        this.record = record;
        this.clock = clock;
        this.table = table;
        this.random = random;
    }

    /** Returns the ID of this process. */
    UUID id() {
        return record.process();
    }

    MemberRecord record() {
        return record;
    }

    // Pending actions

    void emit(ProtocolAction action) {
        actions.add(action);
    }

    void log(Level level, String line, @Nullable Object... values) {
        emit(new ProtocolAction.Log(level, line.formatted(values)));
    }

    void count(GossipMetric metric) {
        measure(metric, 1);
    }

    void measure(GossipMetric metric, long value) {
        emit(new ProtocolAction.Measure(metric, value));
    }

    /** Removes and returns the actions that were added since the last call. */
    List<ProtocolAction> takeActions() {
        List<ProtocolAction> all = List.copyOf(actions);
        actions.clear();
        return all;
    }

    /** Returns up to {@code count} randomly selected elements that match the filter. */
    <T> List<T> sample(int count, Collection<T> all, Predicate<T> filter) {
        List<T> found = new ArrayList<>(all);
        found.removeIf(filter.negate());
        Collections.shuffle(found, random);
        return found.subList(0, Math.min(count, found.size()));
    }

    // The local record

    /** Increments the version of the local record and returns the record, which the caller must announce. */
    MemberRecord nextVersion() {
        change(record.metadata(), record.incarnation(), record.version() + 1);
        record = record.withState(record.state(), clock.wall());
        return record;
    }

    private void change(SortedMap<String, String> metadata, long incarnation, long version) {
        record = record.with(metadata, incarnation, version, record.state(), record.since());
    }

    /** Returns whether the agent's startup has not completed yet. */
    boolean isStarting() {
        return record.state() == State.STARTING;
    }

    void markStarted() {
        record = record.withState(State.ALIVE, record.since());
    }

    void markLeaving() {
        record = record.withState(State.LEAVING, record.since());
    }

    void publish(SortedMap<String, String> metadata) {
        change(new TreeMap<>(metadata), record.incarnation(), record.version());
    }

    /** Returns whether this process is alive and the update wrongly reports it as failed or left. */
    boolean isReportedDead(MemberRecord update) {
        return record.state() == State.ALIVE && update.process().equals(id()) && !update.isLive();
    }

    /**
     * Prepares to refute a received record about this node, raising the local incarnation if necessary. Does nothing if
     * this node is leaving or if the received record is outdated.
     *
     * <p>A record is about this node if it has this node's process ID, name or node ID. Such a record may be a failure
     * report, a forgery, or the record of another process. To override a failure report, this node only has to announce
     * a new version of its record. To override a forgery or another process's record, this node must also raise its
     * incarnation above the received one.
     *
     * @return whether this node must announce a new version of its record
     */
    boolean prepareRefutation(MemberRecord update) {
        if (record.state() == State.LEAVING || update.incarnation() < record.incarnation()) {
            return false;
        }
        if (!update.hasSameIdentity(record)
                || update.incarnation() > record.incarnation()
                || update.version() > record.version()) {
            change(record.metadata(), update.incarnation() + 1, record.version());
            return true;
        }
        // An older version needs no refutation, because the local record supersedes it. Refute the
        // current version if another member has modified it, for example to FAILED.
        return update.version() == record.version() && !update.equals(record);
    }
}
