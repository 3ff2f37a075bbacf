package registry.common.os;

import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Divides the process's file descriptors among its ports. Clients must not use up all descriptors, because the agent
 * exits if its database cannot open a file.
 */
public final class FileDescriptorLimit {
    private static final Pattern LIMIT = Pattern.compile("(?m)^Max open files\\s+(\\d+)");

    /**
     * The number of descriptors reserved for the process's own files. On a small server, the jars and the database use
     * about 80.
     */
    private static final int RESERVED = 128;

    private FileDescriptorLimit() {}

    /**
     * Returns the number of file descriptors that the connections of one port may use.
     *
     * @param sixteenths the port's share of the unreserved descriptors. For example, 3 means 3/16.
     */
    public static int share(int sixteenths) {
        return Math.max(16, limit() - RESERVED) / 16 * sixteenths;
    }

    /**
     * Returns the soft limit on open files, or {@code Integer.MAX_VALUE} if the limit is unknown. See
     * proc_pid_limits(5). {@code UnixOperatingSystemMXBean} would load hundreds of classes at startup.
     */
    public static int limit() {
        Matcher limit = LIMIT.matcher(String.join("\n", TextFiles.lines(Path.of("/proc/self/limits"))));
        return limit.find() ? (int) Math.min(Integer.MAX_VALUE, Long.parseLong(limit.group(1))) : Integer.MAX_VALUE;
    }
}
