package registry.agent.gossip.member;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.MembershipView.State;

/**
 * The in-memory table of all known members, by name. Failed and left members stay in the table until they are reaped.
 * This class is thread-safe.
 *
 * <p>The tables of different nodes converge regardless of the order in which records arrive. {@link #supersedes}
 * decides which record wins, without reading the local clock.
 *
 * <p>The timeout for reaping a failed member also applies to the catalog. After that timeout,
 * {@link registry.server.members.SerfHealthReconciler} deregisters the member's node.
 */
public final class MemberTable {
    private static final Logger log = LoggerFactory.getLogger(MemberTable.class);

    /** The maximum size of one record as JSON. */
    static final int MAX_RECORD_BYTES = 16 << 10;

    /**
     * The maximum size of all records as JSON, which is enough for about 5,000 typical members. The whole table always
     * fits in one message.
     */
    public static final int MAX_TABLE_BYTES = 3 << 20;

    /**
     * The order in which departed members are evicted: left members before failed members, and the oldest first within
     * each group.
     */
    private static final Comparator<MemberRecord> EVICTION_ORDER = Comparator.comparing(
                    (MemberRecord member) -> member.state() == State.FAILED)
            .thenComparingLong(MemberRecord::since)
            .thenComparing(MemberRecord::name);

    private final long failedTtlMillis;
    private final long leftTtlMillis;

    @GuardedBy("this")
    private final SortedMap<String, MemberEntry> members = new TreeMap<>();

    /** The keys of {@link #members}, by process ID. */
    @GuardedBy("this")
    private final Map<UUID, String> keysByProcess = new HashMap<>();

    /**
     * The keys of the live members, by node ID. A renamed node shares its node ID with the record of its previous name.
     */
    @GuardedBy("this")
    private final Map<String, String> liveKeysByNodeId = new HashMap<>();

    @GuardedBy("this")
    private final TreeSet<MemberRecord> departed = new TreeSet<>(EVICTION_ORDER);

    /** The sum of {@link MemberEntry#bytes} over all members. */
    @GuardedBy("this")
    private int totalBytes;

    /** The result of {@link #peers}, or null if the table has changed since it was computed. */
    @GuardedBy("this")
    private @Nullable List<Peer> cachedPeers;

    /** How far the wall clock is ahead of the monotonic clock. */
    @GuardedBy("this")
    private long wallOffsetMillis;

    /**
     * Creates an empty table.
     *
     * @param failedTtlMillis how long a failed member is kept
     * @param leftTtlMillis how long a member that has left is kept
     */
    public MemberTable(long failedTtlMillis, long leftTtlMillis) {
        this.failedTtlMillis = failedTtlMillis;
        this.leftTtlMillis = leftTtlMillis;
    }

    /**
     * Sets how far the wall clock is ahead of the monotonic clock. The times that this class receives are wall-clock
     * times. It converts them, so that setting the clock does not change the age of the stored records.
     */
    public synchronized void setWallOffset(long millis) {
        wallOffsetMillis = millis;
    }

    @GuardedBy("this")
    private @Nullable MemberRecord recordAt(@Nullable String key) {
        MemberEntry entry = key == null ? null : members.get(key);
        return entry == null ? null : entry.record;
    }

    @GuardedBy("this")
    private int bytesAt(String key) {
        MemberEntry entry = members.get(key);
        return entry == null ? 0 : entry.bytes;
    }

    @GuardedBy("this")
    private void store(MemberRecord record, int bytes, long now) {
        String key = key(record.name());
        MemberRecord before = recordAt(key);
        if (before != null) {
            drop(before);
        }
        members.put(key, new MemberEntry(record, bytes, Math.min(record.since(), now) - wallOffsetMillis));
        cachedPeers = null;
        keysByProcess.put(record.process(), key);
        if (record.isLive()) {
            liveKeysByNodeId.put(record.id(), key);
        }
        totalBytes += bytes;
        if (record.state() == State.FAILED || record.state() == State.LEFT) {
            departed.add(record);
        }
    }

    @GuardedBy("this")
    private void drop(MemberRecord record) {
        String key = key(record.name());
        totalBytes -= Objects.requireNonNull(members.remove(key)).bytes;
        cachedPeers = null;
        keysByProcess.remove(record.process(), key);
        liveKeysByNodeId.remove(record.id(), key);
        departed.remove(record);
    }

    /** Stores this node's record, which is exempt from the size limits. */
    public synchronized void putLocal(MemberRecord localRecord) {
        store(localRecord, localRecord.maxJsonBytes(), localRecord.since());
    }

    /**
     * Stores a record if it supersedes the stored record and fits in the table. A failed or left record is rejected if
     * its TTL has expired. This prevents a reaped member from being added again by a node that still has its record.
     * For the same reason, a record of an unknown member is rejected if it is more than its TTL in the future.
     *
     * @return whether the record was stored
     */
    public synchronized boolean merge(MemberRecord update, long now) {
        boolean isKnown = members.containsKey(key(update.name()));
        long age = now - update.since();
        if (!isNewer(update) || isExpired(update, isKnown ? age : Math.abs(age))) {
            return false;
        }
        int bytes = update.maxJsonBytes();
        if (bytes > MAX_RECORD_BYTES || !makeRoom(update, bytes)) {
            return false;
        }
        MemberRecord known = recordAt(key(update.name()));
        store(known == null ? update : update.asReplacementOf(known), bytes, now);
        return true;
    }

    /**
     * Evicts failed and left members until {@code update} fits in the table, and returns whether it fits. Live members
     * are never evicted.
     *
     * <p>If {@code update} is itself a failed or left record, only the members that precede it in
     * {@code EVICTION_ORDER} are evicted. This rule makes nodes with full tables keep the same members, regardless of
     * the order in which the records arrive.
     */
    @GuardedBy("this")
    private boolean makeRoom(MemberRecord update, int bytes) {
        String key = key(update.name());
        while (bytes > bytesAt(key) && totalBytes - bytesAt(key) + bytes > MAX_TABLE_BYTES) {
            if (departed.isEmpty() || (!update.isLive() && EVICTION_ORDER.compare(departed.first(), update) >= 0)) {
                return false;
            }
            log.debug(
                    "member table is full, evicting a member that failed or left: node={}",
                    departed.first().name());
            drop(departed.first());
        }
        return true;
    }

    /**
     * Returns the live member that {@code update} would displace, if any.
     *
     * <p>An update displaces a member if it has the member's name or node ID, but differs in a field that never changes
     * while a process runs, such as the process ID or the address. An update does not displace the member if the update
     * has a lower incarnation, or if it is a live record of the same node after a restart at the same address.
     */
    // The lambdas run inside this synchronized method, so they hold the lock.
    @SuppressWarnings("GuardedBy")
    public synchronized Optional<MemberRecord> displacedBy(MemberRecord update) {
        return Stream.of(key(update.name()), liveKeysByNodeId.get(update.id()))
                .filter(Objects::nonNull)
                .flatMap(key -> Stream.ofNullable(recordAt(key)))
                .filter(holder -> holder.isLive() && update.incarnation() >= holder.incarnation())
                .filter(holder -> holder.process().equals(update.process())
                        ? !holder.hasSameIdentity(update)
                        : !(update.isLive() && holder.isSameNode(update)))
                .findFirst();
    }

    /** Returns whether a record belongs to an unknown member or supersedes the stored record. */
    public synchronized boolean isNewer(MemberRecord record) {
        MemberRecord known = recordAt(key(record.name()));
        return known == null || supersedes(record, known);
    }

    /**
     * Returns the records in this table that another node needs. A record is needed if {@code remoteRecords} has no
     * record of that member, or only an older one.
     */
    public synchronized List<MemberRecord> newerThan(List<MemberRecord> remoteRecords) {
        Map<String, MemberRecord> known = new HashMap<>();
        remoteRecords.forEach(record -> known.put(key(record.name()), record));
        List<MemberRecord> newer = new ArrayList<>();
        members.forEach((key, entry) -> {
            MemberRecord member = entry.record;
            MemberRecord old = known.get(key);
            if (old == null || supersedes(member, old)) {
                newer.add(member);
            }
        });
        return newer;
    }

    /**
     * Returns whether {@code update} takes precedence over {@code known}. The first rule that applies decides:
     *
     * <ol>
     *   <li>The higher incarnation wins.
     *   <li>LEFT wins over FAILED, because the member or an operator declared the departure. Versions are ignored here,
     *       because some nodes may not have received the member's last version.
     *   <li>The higher version wins. Only the member itself increments the version, so only the member can refute its
     *       failure.
     *   <li>The later state wins, in the order ALIVE, LEAVING, FAILED, LEFT, pruned.
     * </ol>
     */
    public static boolean supersedes(MemberRecord update, MemberRecord known) {
        if (update.incarnation() != known.incarnation()) {
            return update.incarnation() > known.incarnation();
        }
        if (known.state() == State.FAILED && update.state() == State.LEFT) {
            return true;
        }
        if (known.state() == State.LEFT && update.state() == State.FAILED) {
            return false;
        }
        if (update.version() != known.version()) {
            return update.version() > known.version();
        }
        return rank(update) > rank(known);
    }

    private static int rank(MemberRecord record) {
        return switch (record.state()) {
            case STARTING, ALIVE -> 0;
            case LEAVING -> 1;
            case FAILED -> 2;
            case LEFT -> record.isPruned() ? 4 : 3;
        };
    }

    /** Removes the failed and left members whose TTL has expired, and returns whether there were any. */
    public synchronized boolean reap(long now) {
        List<MemberRecord> expired = departed.stream()
                .filter(member -> isExpired(member, age(member, now)))
                .toList();
        for (MemberRecord member : expired) {
            log.debug("reaping departed member: node={} state={}", member.name(), member.state());
            drop(member);
        }
        return !expired.isEmpty();
    }

    private synchronized long age(MemberRecord stored, long now) {
        return now - wallOffsetMillis - Objects.requireNonNull(members.get(key(stored.name()))).since;
    }

    private boolean isExpired(MemberRecord member, long age) {
        return switch (member.state()) {
            case FAILED -> age > failedTtlMillis;
            case LEFT -> age > leftTtlMillis;
            case STARTING, ALIVE, LEAVING -> false;
        };
    }

    /**
     * Returns a hash of the member records, with which two nodes can cheaply check whether their tables are equal.
     * Pruned members and members that are still starting are excluded.
     */
    public synchronized long digest() {
        long digest = 0;
        for (MemberEntry entry : members.values()) {
            digest = entry.appendTo(digest);
        }
        return digest;
    }

    /**
     * Returns a hash that changes when a member joins, restarts, changes its state or is reaped, but not when it only
     * publishes new metadata.
     */
    public synchronized long membershipHash() {
        long hash = 0;
        for (MemberEntry entry : members.values()) {
            hash = 31 * (31 * hash + entry.record.process().hashCode()) + rank(entry.record);
        }
        return hash;
    }

    public synchronized Optional<MemberRecord> find(String name) {
        return Optional.ofNullable(recordAt(key(name)));
    }

    /** Returns the member with the given process ID, if any. */
    public synchronized Optional<MemberRecord> findByProcess(UUID process) {
        return Optional.ofNullable(recordAt(keysByProcess.get(process)));
    }

    /**
     * Returns the live members that have the same name or node ID as {@code record} but belong to a different agent
     * process.
     */
    public synchronized List<MemberRecord> findConflicts(MemberRecord record) {
        List<MemberRecord> conflicts = new ArrayList<>();
        for (String key : new String[] {key(record.name()), liveKeysByNodeId.get(record.id())}) {
            MemberRecord known = recordAt(key);
            if (known != null && known.isLive() && known.conflictsWith(record) && !conflicts.contains(known)) {
                conflicts.add(known);
            }
        }
        return conflicts;
    }

    /**
     * Returns the live members that share their node ID with a live member of a higher incarnation. Unlike
     * {@link #findConflicts}, this method does not depend on which of their records was stored last.
     */
    public List<MemberRecord> refutedCopies() {
        List<MemberRecord> live = all().stream().filter(MemberRecord::isLive).toList();
        Map<String, Long> highest = new HashMap<>();
        live.forEach(member -> highest.merge(member.id(), member.incarnation(), Math::max));
        return live.stream()
                .filter(member -> member.incarnation() < highest.getOrDefault(member.id(), 0L))
                .toList();
    }

    /** Returns the live members other than the given process. */
    public List<MemberRecord> liveExcept(UUID process) {
        List<MemberRecord> live = all();
        live.removeIf(member -> !member.isLive() || member.process().equals(process));
        return live;
    }

    /** Returns the member at a gossip address, if any. A live member takes precedence. */
    public synchronized Optional<MemberRecord> findAt(InetSocketAddress address) {
        MemberRecord found = null;
        for (MemberEntry entry : members.values()) {
            if (address.equals(entry.address)) {
                found = entry.record;
                if (found.isLive()) {
                    break;
                }
            }
        }
        return Optional.ofNullable(found);
    }

    /**
     * Returns all members that are not pruned. Pruned members remain in the table as tombstones, so that gossip cannot
     * bring them back.
     */
    public synchronized List<MemberRecord> visible() {
        return all().stream().filter(member -> !member.isPruned()).toList();
    }

    /** Returns the {@linkplain #visible visible} members as an immutable list of peers. */
    public synchronized List<Peer> peers() {
        if (cachedPeers == null) {
            List<Peer> peers = new ArrayList<>(members.size());
            for (MemberEntry entry : members.values()) {
                if (entry.peer != null) {
                    peers.add(entry.peer);
                }
            }
            cachedPeers = List.copyOf(peers);
        }
        return cachedPeers;
    }

    public synchronized List<MemberRecord> all() {
        List<MemberRecord> all = new ArrayList<>(members.size());
        for (MemberEntry entry : members.values()) {
            all.add(entry.record);
        }
        return all;
    }

    private static String key(String name) {
        return name.toLowerCase(Locale.ROOT);
    }
}
