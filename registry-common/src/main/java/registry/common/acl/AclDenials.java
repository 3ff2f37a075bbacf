package registry.common.acl;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.AclDenial;
import registry.api.json.Strings;
import registry.common.util.BoundedCache;

/**
 * A record of the requests that lacked an ACL permission in this process. It includes both denied requests and requests
 * that warn mode allowed. This class is thread-safe.
 */
public final class AclDenials {
    private static final Logger log = LoggerFactory.getLogger(AclDenials.class);

    private record MissingPermission(String accessor, Permission permission, boolean prefix) {}

    private record Occurrences(long count, long nanos) {}

    /** The maximum length of a recorded resource name. A longer name is truncated and recorded as a name prefix. */
    private static final int MAX_NAME_LENGTH = 512;

    private static final int MAX_BYTES = 2 << 20;

    private static final BoundedCache<MissingPermission, Occurrences> COUNTS = new BoundedCache<>(MAX_BYTES);

    /** The denials of the current {@link #attempt}. */
    private static final ScopedValue<List<MissingPermission>> PENDING = ScopedValue.newInstance();

    private AclDenials() {}

    /**
     * Runs an attempt at a request that is repeated if the attempt returns null. The attempt's denials are then not
     * recorded, so that the request counts once.
     */
    public static <T> @Nullable T attempt(Supplier<@Nullable T> attempt) {
        List<MissingPermission> denials = new ArrayList<>();
        T result = ScopedValue.where(PENDING, denials).call(attempt::get);
        if (result != null) {
            denials.forEach(AclDenials::increment);
        }
        return result;
    }

    /** Records the permission that a denied request lacked. Its name is a prefix if {@code prefix} is true. */
    static void recordDenied(String accessor, Permission permission, boolean prefix) {
        MissingPermission missing = truncated(accessor, permission, prefix);
        if (PENDING.isBound()) {
            PENDING.get().add(missing);
        } else {
            increment(missing);
        }
    }

    /** Like {@link #recordDenied}, for a request that warn mode allowed. Logs the first occurrence. */
    static void recordAndWarn(String accessor, Permission permission, boolean prefix) {
        MissingPermission missing = truncated(accessor, permission, prefix);
        if (increment(missing) == 1) {
            log.warn(
                    "request would be denied if acl.default_policy were \"deny\": accessor={} "
                            + "missing_permission={} suggested_rule={}",
                    accessor,
                    missing.permission(),
                    rule(missing));
        }
    }

    private static MissingPermission truncated(String accessor, Permission permission, boolean prefix) {
        String name = Strings.truncate(permission.name(), MAX_NAME_LENGTH);
        return new MissingPermission(
                accessor,
                new Permission(permission.resource(), permission.access(), name),
                prefix || name.length() < permission.name().length());
    }

    /** Returns the new count. */
    private static long increment(MissingPermission missing) {
        long bytes = Strings.heapBytes(missing.accessor())
                + Strings.heapBytes(missing.permission().name());
        synchronized (COUNTS) {
            Occurrences before = COUNTS.get(missing);
            long count = before == null ? 1 : before.count() + 1;
            COUNTS.put(missing, new Occurrences(count, System.nanoTime()), bytes);
            return count;
        }
    }

    private static Rule rule(MissingPermission missing) {
        Permission permission = missing.permission();
        boolean prefix = missing.prefix() || !permission.resource().isNamed();
        return new Rule(permission.resource(), prefix, permission.name(), permission.access());
    }

    /** Returns all recorded denials, most frequent first. */
    public static List<AclDenial> all() {
        long now = System.nanoTime();
        return COUNTS.toMap().entrySet().stream()
                .map(entry -> {
                    MissingPermission missing = entry.getKey();
                    Permission permission = missing.permission();
                    return new AclDenial(
                            missing.accessor(),
                            permission.resource() + ":" + permission.access(),
                            permission.name(),
                            rule(missing).toString(),
                            entry.getValue().count(),
                            TimeUnit.NANOSECONDS.toSeconds(
                                    now - entry.getValue().nanos()));
                })
                .sorted(Comparator.comparingLong(AclDenial::count).reversed())
                .toList();
    }
}
