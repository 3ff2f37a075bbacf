package registry.agent.gossip;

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
import registry.rpc.membership.MembershipView.State;

/**
 * This node, as the parts of {@link MembershipProtocol} share it: its own record, its clock, the
 * members it knows, and what it wants to be done. Each version of its record is newer than all
 * before, so that it overrides what others have seen.
 */
final class LocalNode {
    final LocalClock clock;
    final MemberTable table;
    final RandomGenerator random;

    /** The process that has this node's name or ID and has run longer. Any thread may read it. */
    volatile @Nullable MemberRecord olderRival;

    private final List<ProtocolAction> outputs = new ArrayList<>();
    private MemberRecord record;

    LocalNode(MemberRecord record, LocalClock clock, MemberTable table, RandomGenerator random) {
        this.record = record;
        this.clock = clock;
        this.table = table;
        this.random = random;
    }

    /** The ID of its process. */
    UUID id() {
        return record.process();
    }

    MemberRecord record() {
        return record;
    }

    // What it wants

    void act(ProtocolAction output) {
        outputs.add(output);
    }

    void log(String line, @Nullable Object... values) {
        act(new ProtocolAction.Log(false, line.formatted(values)));
    }

    /** All outputs since the last call. */
    List<ProtocolAction> takeOutputs() {
        List<ProtocolAction> all = List.copyOf(outputs);
        outputs.clear();
        return all;
    }

    /** Random ones of these, at most {@code count}. */
    <T> List<T> some(int count, Collection<T> all, Predicate<T> wanted) {
        List<T> found = new ArrayList<>(all);
        found.removeIf(wanted.negate());
        Collections.shuffle(found, random);
        return found.subList(0, Math.min(count, found.size()));
    }

    // Its record

    /** A new version of the record, to be sent to all. */
    MemberRecord next() {
        change(record.facts(), record.incarnation(), record.version() + 1);
        record = record.in(record.state(), clock.wall());
        return record;
    }

    private void change(SortedMap<String, String> facts, long incarnation, long version) {
        record = record.with(facts, incarnation, version, record.state(), record.since());
    }

    /** Returns whether the agent's startup has not completed yet. */
    boolean isStarting() {
        return record.state() == State.STARTING;
    }

    void started() {
        record = record.in(State.ALIVE, record.since());
    }

    void leave() {
        record = record.in(State.LEAVING, record.since());
    }

    void publish(SortedMap<String, String> facts) {
        change(new TreeMap<>(facts), record.incarnation(), record.version());
    }

    /** Whether an update says that this process, which is alive, is not. */
    boolean isCalledFailed(MemberRecord update) {
        return record.state() == State.ALIVE && update.process().equals(id()) && !update.lives();
    }

    /**
     * Checks a record that has this node's process, name or node ID. If this node did not write the
     * record and other members could prefer it, the incarnation is raised above it.
     *
     * @return whether this node has to announce a new version of its own record
     */
    boolean refutes(MemberRecord update) {
        if (record.state() == State.LEAVING || update.incarnation() < record.incarnation()) {
            return false;
        }
        if (!update.hasSameIdentity(record)
                || update.incarnation() > record.incarnation()
                || update.version() > record.version()) {
            change(record.facts(), update.incarnation() + 1, record.version());
            return true;
        }
        // The current record already supersedes an older version.
        return update.version() == record.version() && !update.equals(record);
    }
}
