package registry.rpc.acl;

import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Strings;
import registry.common.util.BoundedCache;

/**
 * What this process has refused for want of a right, or would have refused with {@link
 * DefaultPolicy#DENY}. Used by any thread.
 */
public final class AclDenials {
    private static final Logger log = LoggerFactory.getLogger(AclDenials.class);

    private record Missing(String accessor, Permission right, boolean below) {}

    private record Seen(long count, long nanos) {}

    /** A longer name is recorded as a prefix of this length. */
    private static final int MAX_NAME_LENGTH = 512;

    private static final BoundedCache<Missing, Seen> COUNTS = new BoundedCache<>(8 << 20);

    private AclDenials() {}

    /**
     * Requests of one token that lacked one right.
     *
     * @param permission as {@code key:write}
     * @param rule would allow them
     * @param count answers from a cache are not counted
     * @param secondsAgo when the last one was
     */
    public record Refusal(
            String accessorId,
            String permission,
            String name,
            String rule,
            long count,
            long secondsAgo) {}

    /**
     * @param below whether the right is needed on every name that begins with its name
     * @param refused false when the request is answered all the same
     */
    static void note(String accessor, Permission right, boolean below, boolean refused) {
        String name = Strings.truncate(right.name(), MAX_NAME_LENGTH);
        var missing =
                new Missing(
                        accessor,
                        new Permission(right.resource(), right.access(), name),
                        below || name.length() < right.name().length());
        boolean first;
        synchronized (COUNTS) {
            Seen before = COUNTS.get(missing);
            first = before == null;
            var seen = new Seen(before == null ? 1 : before.count() + 1, System.nanoTime());
            COUNTS.put(missing, seen, Strings.heapBytes(accessor) + Strings.heapBytes(name));
        }
        if (first && !refused) {
            log.warn(
                    "access would be refused: accessor={} right={} rule={}",
                    accessor,
                    missing.right(),
                    rule(missing));
        }
    }

    private static Rule rule(Missing missing) {
        Permission right = missing.right();
        boolean prefix = missing.below() || !right.resource().isNamed();
        return new Rule(right.resource(), prefix, right.name(), right.access());
    }

    /** The most frequent ones first. */
    public static List<Refusal> all() {
        long now = System.nanoTime();
        return COUNTS.toMap().entrySet().stream()
                .map(entry -> {
                    Missing missing = entry.getKey();
                    Permission right = missing.right();
                    return new Refusal(
                            missing.accessor(),
                            right.resource() + ":" + right.access(),
                            right.name(),
                            rule(missing).toString(),
                            entry.getValue().count(),
                            TimeUnit.NANOSECONDS.toSeconds(now - entry.getValue().nanos()));
                })
                .sorted(Comparator.comparingLong(Refusal::count).reversed())
                .toList();
    }
}
