package registry.common.os;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * How many files and connections this process may have open. A database that can't open its next
 * file ends the process, so clients must not take all.
 */
public final class FileDescriptorLimit {
    private static final Pattern LIMIT = Pattern.compile("(?m)^Max open files\\s+(\\d+)");

    /** The libraries and the database of a small server have eighty open. */
    private static final int OWN = 128;

    private FileDescriptorLimit() {}

    /**
     * The connections that all clients of one port may have together.
     *
     * @param sixteenths of what all ports may have
     */
    public static int share(int sixteenths) {
        return Math.max(16, limit() - OWN) / 16 * sixteenths;
    }

    /** Source: proc_pid_limits(5). */
    private static int limit() {
        try {
            Matcher limit = LIMIT.matcher(Files.readString(Path.of("/proc/self/limits")));
            if (limit.find()) {
                return (int) Math.min(Integer.MAX_VALUE, Long.parseLong(limit.group(1)));
            }
        } catch (IOException e) {
            // As without a limit.
        }
        return Integer.MAX_VALUE;
    }
}
