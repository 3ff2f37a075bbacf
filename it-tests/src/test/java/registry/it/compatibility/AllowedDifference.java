package registry.it.compatibility;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * An intentional difference from Consul. Each line of the allow file has the form {@code group#number kind: reason} and
 * may list several calls, as in {@code http#34 http#35 absent: agent cache}. Lines that start with {@code //} are
 * comments, and lines that start with {@code random} are read by {@code random_calls.py}.
 */
record AllowedDifference(String id, Kind kind, String reason) {
    private static final Pattern LINE =
            Pattern.compile("((?:\\w+#\\d+ )+)(go-text|defect|finer|lags|newer|added|unread|absent): (\\S.*)");

    /** The accepted categories of differences. */
    enum Kind {
        /**
         * Text that Consul gets from a Go library, such as a parser's error message. If the text has a fixed prefix,
         * the registry reproduces only that prefix.
         */
        GO_TEXT("go-text"),
        /**
         * A bug in Consul, such as a crash, a dropped connection, unbounded work, or resetting a key's
         * {@code LockIndex} on a plain write.
         */
        DEFECT("defect"),
        /** An index that is more fine-grained than Consul's and therefore changes less often. */
        FINER("finer"),
        /** A response that may briefly differ from Consul's before it converges. */
        LAGS("lags"),
        /** Behavior that matches a later Consul version. The entry's reason names that version. */
        NEWER("newer"),
        /** Additional information that Consul does not return. */
        ADDED("added"),
        /** A message or header that clients do not depend on. */
        UNREAD("unread"),
        /** An unimplemented feature. The entry's reason names the feature. */
        ABSENT("absent");

        private final String word;

        Kind(String word) {
            this.word = word;
        }

        @Override
        public String toString() {
            return word;
        }

        private static Kind of(String word) {
            for (Kind kind : values()) {
                if (kind.word.equals(word)) {
                    return kind;
                }
            }
            throw new IllegalArgumentException(word);
        }
    }

    /**
     * Reads the file of allowed differences and returns its entries by ID, in file order. Lines that start with
     * {@code random} are skipped, because they apply only to randomly generated requests.
     */
    static Map<String, AllowedDifference> read(Path file) throws IOException {
        var entries = new LinkedHashMap<String, AllowedDifference>();
        int number = 0;
        for (String line : Files.readAllLines(file)) {
            number++;
            if (line.isBlank() || line.startsWith("//") || line.startsWith("random ")) {
                continue;
            }
            Matcher matcher = LINE.matcher(line);
            if (!matcher.matches()) {
                throw new IllegalArgumentException(
                        file + ":" + number + ": \"" + line + "\" is not \"group#number kind: reason\"");
            }
            for (String id : matcher.group(1).split(" ")) {
                var entry = new AllowedDifference(id, Kind.of(matcher.group(2)), matcher.group(3));
                if (entries.put(id, entry) != null) {
                    throw new IllegalArgumentException(file + ":" + number + ": " + id + " is listed twice");
                }
            }
        }
        return entries;
    }
}
