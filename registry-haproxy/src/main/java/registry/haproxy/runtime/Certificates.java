package registry.haproxy.runtime;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The certificates that HAProxy uses. Source: haproxy 2.6 management guide, 9.3 */
public final class Certificates {
    private static final String END = "notAfter: ";
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("MMM ppd HH:mm:ss yyyy 'GMT'", Locale.ROOT)
                    .withZone(ZoneOffset.UTC);

    private static final Pattern NAMED =
            Pattern.compile("\\s(?:crt|crt-list|ca-file|crl-file)\\s+(/\\S+)");

    private Certificates() {}

    /**
     * Whether a certificate has changed since HAProxy was loaded, or its folder has another one.
     *
     * @param text of the configuration
     */
    public static boolean haveChanged(String text, RuntimeApi.Session session) throws IOException {
        Instant loaded = Instant.now().minusSeconds(session.info("Uptime_sec") + 1);
        return Stream.concat(
                        session.send("show ssl cert").lines(),
                        NAMED.matcher(text).results().map(named -> named.group(1)))
                .anyMatch(file -> changedAt(file).isAfter(loaded));
    }

    /** Also when the file was moved here, and is older itself. */
    private static Instant changedAt(String file) {
        try {
            return ((FileTime) Files.getAttribute(Path.of(file), "unix:ctime")).toInstant();
        } catch (IOException e) {
            return Instant.MIN;
        }
    }

    /** Those that end before a time, by file. */
    public static SortedMap<String, Instant> endingBefore(Instant time, RuntimeApi.Session session)
            throws IOException {
        var ending = new TreeMap<String, Instant>();
        for (String file : session.send("show ssl cert").lines().toList()) {
            // Others can't be asked for; a star begins a change that is not finished.
            if (file.matches("/[!-~&&[^;]]*")) {
                session.send("show ssl cert " + file)
                        .lines()
                        .filter(line -> line.startsWith(END))
                        .map(line -> Instant.from(TIME.parse(line.substring(END.length()).strip())))
                        .filter(end -> end.isBefore(time))
                        .forEach(end -> ending.merge(file, end, (a, b) -> a.isBefore(b) ? a : b));
            }
        }
        return ending;
    }
}
