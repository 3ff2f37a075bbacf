package registry.agent.watch;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthSummary.State;

/**
 * The input of a health watch's handler.
 *
 * @param text the changes as a chat message. Slack-compatible webhooks require the lowercase name.
 */
record HealthNotification(@JsonProperty("text") String text, List<Change> changes) {
    /** The size limit of the text, including separators. ntfy rejects more than 4096 bytes. */
    static final int MAX_TEXT_BYTES = 4000;

    private static final String SEPARATOR = "\n\n";
    private static final String ELLIPSIS = "...";

    /**
     * A problem that started, ended or changed its severity.
     *
     * @param from the previously delivered state, or {@code HEALTHY} if the problem started
     * @param to the current state, or {@code HEALTHY} if the problem ended
     */
    record Change(
            String id,
            State from,
            State to,
            String title,
            String detail,
            String advice,
            @Nullable String since) {
        private String text() {
            if (to == State.HEALTHY) {
                return "[RESOLVED] " + title;
            }
            return Stream.of("[" + to + "] " + title, detail, advice)
                    .filter(line -> !line.isEmpty())
                    .collect(Collectors.joining("\n"));
        }
    }

    /** Returns the notification for one or more changes. Each gets an equal share of the text. */
    static HealthNotification of(List<Change> changes) {
        int share = MAX_TEXT_BYTES / changes.size() - SEPARATOR.length();
        String text =
                changes.stream()
                        .map(change -> truncate(change.text(), share))
                        .collect(Collectors.joining(SEPARATOR));
        return new HealthNotification(text, changes);
    }

    private static String truncate(String text, int maxBytes) {
        CharBuffer input = CharBuffer.wrap(text);
        StandardCharsets.UTF_8
                .newEncoder()
                .encode(input, ByteBuffer.allocate(maxBytes - ELLIPSIS.length()), true);
        return input.hasRemaining() ? text.substring(0, input.position()) + ELLIPSIS : text;
    }
}
