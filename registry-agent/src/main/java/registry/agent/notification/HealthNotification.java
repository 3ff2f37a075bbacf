package registry.agent.notification;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.time.Instant;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthSummary.State;
import registry.api.json.Strings;

/**
 * The input of a health watch's handler.
 *
 * @param text the changes as a chat message. Slack-compatible webhooks require the lowercase name.
 */
public record HealthNotification(@JsonProperty("text") String text, String datacenter, List<Change> changes) {
    /** The size limit of the text, including separators. Discord rejects more than 2,000 characters. */
    public static final int MAX_TEXT_BYTES = 2000;

    private static final String SEPARATOR = "\n\n";
    private static final String ELLIPSIS = "...";

    /**
     * A problem that started, got worse or ended.
     *
     * @param from the previously delivered state, or {@code HEALTHY} if the problem started
     * @param to {@code DOWN} for an outage, {@code DEGRADED} for a risk, {@code HEALTHY} after a recovery, or
     *     {@code UNKNOWN} if the problem ended without one
     */
    public record Change(
            String id,
            State from,
            State to,
            String title,
            String detail,
            String advice,
            @Nullable Instant since) {
        private String text(String suffix) {
            String label = switch (to) {
                case HEALTHY -> "RESOLVED";
                case UNKNOWN -> "CLOSED";
                default -> to.name();
            };
            return Stream.of("[" + label + "] " + title + suffix, detail, advice)
                    .filter(line -> !line.isEmpty())
                    .collect(Collectors.joining("\n"));
        }
    }

    /**
     * Returns a notification whose changes share the text equally. Without changes, the text is the summary's headline.
     */
    public static HealthNotification of(String datacenter, String headline, List<Change> changes) {
        String suffix = datacenter.isEmpty() ? "" : " (" + ProblemText.escape(datacenter) + ")";
        if (changes.isEmpty()) {
            return new HealthNotification(
                    truncate(ProblemText.escape(headline) + suffix, MAX_TEXT_BYTES), datacenter, changes);
        }
        int share = MAX_TEXT_BYTES / changes.size() - SEPARATOR.length();
        String text = changes.stream()
                .map(change -> truncate(change.text(suffix), share))
                .collect(Collectors.joining(SEPARATOR));
        return new HealthNotification(text, datacenter, changes);
    }

    private static String truncate(String text, int maxBytes) {
        String kept = Strings.truncateUtf8(text, maxBytes - ELLIPSIS.length());
        return kept.length() == text.length() ? text : kept + ELLIPSIS;
    }
}
