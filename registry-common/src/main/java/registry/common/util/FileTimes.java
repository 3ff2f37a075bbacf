package registry.common.util;

import java.time.Instant;
import java.util.Comparator;

/** The order of files whose names contain their creation time. */
public final class FileTimes {
    private FileTimes() {}

    /**
     * Returns a comparator that puts the newest file first. A file whose time is after {@code limit} was created before
     * the clock was set back. Such files come last, so that they cannot push later files out of retention.
     */
    public static Comparator<Instant> newestFirst(Instant limit) {
        return Comparator.comparing((Instant time) -> time.isAfter(limit)).thenComparing(Comparator.reverseOrder());
    }
}
