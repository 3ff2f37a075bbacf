package registry.rpc.acl;

import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Strings;
import registry.common.util.BoundedCache;

/**
 * A record of the requests that ACLs have denied in this process, or would have denied under {@link
 * DefaultPolicy#DENY}. This class is thread-safe.
 */
public final class AclDenials {
    private static final Logger log = LoggerFactory.getLogger(AclDenials.class);

    private record Missing(String accessor, Permission right, boolean below) {}

    private record Seen(long count, long nanos) {}

    /** The length to which names are truncated. A truncated name is recorded as a prefix. */
    private static final int MAX_NAME_LENGTH = 512;

    private static final BoundedCache<Missing, Seen> COUNTS = new BoundedCache<>(8 << 20);

    private AclDenials() {}

    /**
     * A summary of the requests in which one token lacked one permission.
     *
     * @param permission the missing permission, such as {@code key:write}
     * @param rule a rule that would allow the requests
     * @param count the number of requests, excluding those served from a cache
     * @param secondsAgo the time since the latest request
     */
    public record Refusal(
            String accessorId,
            String permission,
            String name,
            String rule,
            long count,
            long secondsAgo) {}

    /**
     * Records a missing permission. If the request was allowed anyway, the first occurrence is
     * logged as a warning.
     *
     * @param prefix whether the permission is required for all names that start with its name
     * @param denied whether the request was actually denied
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
                    "request would be denied by ACLs: accessor={} permission={} rule={}",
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

    /** Returns all recorded denials, most frequent first. */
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
