package registry.haproxy.runtime;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Helpers for inspecting the TLS certificates that HAProxy uses. See section 9.3 of the HAProxy 2.6 management guide.
 */
public final class Certificates {
    private static final String NOT_AFTER_PREFIX = "notAfter: ";
    private static final DateTimeFormatter TIME_FORMAT = DateTimeFormatter.ofPattern(
                    "MMM ppd HH:mm:ss yyyy 'GMT'", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    private static final Pattern FILE_OPTION =
            Pattern.compile("\\s(?:crt|crt-list|ca-file|ca-verify-file|crl-file)\\s+(/\\S+)");

    private Certificates() {}

    /**
     * Queries the worker, and returns a scan of the files, which needs no session and can block on the disk. The scan
     * returns whether a certificate, CA or CRL file, or a certificate directory, has changed on disk since the worker
     * started. Only two kinds of paths are checked: the certificates that {@code show ssl cert} lists, and absolute
     * paths in {@code configText}. A change to a CA or CRL file that is configured with a relative path is not
     * detected.
     *
     * @param configText the HAProxy configuration
     */
    public static Supplier<Boolean> scanForChanges(String configText, RuntimeApi.Session session, Instant now)
            throws IOException {
        Instant loaded = now.minusSeconds(session.info("Uptime_sec") + 1);
        String certificates = session.send("show ssl cert");
        return () -> Stream.concat(
                        certificates.lines().map(Certificates::fileOrItsDirectory),
                        FILE_OPTION.matcher(configText).results().map(match -> match.group(1)))
                .anyMatch(file -> changedAt(file).isAfter(loaded));
    }

    /** The deletion of a loaded certificate shows only in the ctime of its directory. */
    private static String fileOrItsDirectory(String file) {
        return file.startsWith("/") && Files.notExists(Path.of(file)) ? file.replaceFirst("[^/]*$", "") : file;
    }

    /**
     * Returns the latest ctime of a file and of the symbolic links that lead to it, or {@link Instant#MIN} if the file
     * is unavailable. Unlike mtime, ctime also changes when an older file is moved into place.
     */
    private static Instant changedAt(String file) {
        try {
            Path path = Path.of(file);
            // This fails if the links form a cycle, so the recursion ends.
            List<Instant> times = new ArrayList<>(List.of(ctime(path.toRealPath())));
            addLinkTimes(path, times);
            return Collections.max(times);
        } catch (IOException e) {
            return Instant.MIN;
        }
    }

    private static void addLinkTimes(Path path, List<Instant> times) throws IOException {
        for (Path each = path; each != null; each = each.getParent()) {
            if (Files.isSymbolicLink(each)) {
                times.add(ctime(each));
                addLinkTimes(each.resolveSibling(Files.readSymbolicLink(each)), times);
            }
        }
    }

    private static Instant ctime(Path path) throws IOException {
        return ((FileTime) Files.getAttribute(path, "unix:ctime", NOFOLLOW_LINKS)).toInstant();
    }

    /**
     * Returns the expiration times of the loaded certificates that expire before {@code time}, keyed by file path.
     * Skips a certificate if its path is relative or is unsafe to use in a Runtime API command.
     */
    public static SortedMap<String, Instant> expiringBefore(Instant time, RuntimeApi.Session session)
            throws IOException {
        var expiring = new TreeMap<String, Instant>();
        for (String file : session.send("show ssl cert").lines().toList()) {
            // Accept only absolute paths that are safe to use in a command. This also skips
            // uncommitted transactions, whose names start with an asterisk.
            if (file.matches("/[!-~&&[^;]]*")) {
                session.send("show ssl cert " + file)
                        .lines()
                        .filter(line -> line.startsWith(NOT_AFTER_PREFIX))
                        .map(line -> Instant.from(TIME_FORMAT.parse(
                                line.substring(NOT_AFTER_PREFIX.length()).strip())))
                        .filter(expiresAt -> expiresAt.isBefore(time))
                        .forEach(expiresAt -> expiring.merge(file, expiresAt, (a, b) -> a.isBefore(b) ? a : b));
            }
        }
        return expiring;
    }
}
