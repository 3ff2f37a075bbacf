package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.time.Duration;
import java.util.Locale;
import registry.api.duration.GoDuration;

/** One line of {@code settings.txt}. That file describes the columns. */
record Setting(
        String path,
        String name,
        ValueType type,
        Range range,
        boolean positive,
        String defaultValue,
        String flag,
        Effect effect,
        String since,
        String description) {

    /** The inclusive limits of a number or a duration. An empty string means no limit. */
    record Range(String min, String max) {
        static final Range UNLIMITED = new Range("", "");

        static Range parse(String text) {
            String[] limits = text.split("\\.\\.", -1);
            return new Range(limits[0], limits[1]);
        }
    }

    enum Effect {
        STARTUP,
        RELOAD,
        IGNORED,
        MISSING,
        REJECTED
    }

    boolean isIgnored() {
        return effect == Effect.IGNORED || effect == Effect.MISSING;
    }

    /**
     * Returns the reason why the key is ignored or rejected. The first letter is lowercased for use within a sentence,
     * unless it starts an acronym.
     */
    String reason() {
        boolean isWord = description.length() > 1 && !Character.isUpperCase(description.charAt(1));
        return isWord ? description.substring(0, 1).toLowerCase(Locale.ROOT) + description.substring(1) : description;
    }

    /**
     * Returns the value after checking its range. If the setting is marked {@code positive}, a zero or negative value
     * selects the default.
     */
    long inRange(long value) {
        if (positive && value <= 0) {
            return Long.parseLong(defaultValue);
        }
        String min = range.min();
        String max = range.max();
        boolean tooSmall = !min.isEmpty() && value < Long.parseLong(min);
        boolean tooLarge = !max.isEmpty() && value > Long.parseLong(max);
        throwIf(
                tooSmall || tooLarge,
                "%s cannot be %d. Must be %s",
                path,
                value,
                max.isEmpty() ? "at least " + min : "between " + min + " and " + max);
        return value;
    }

    /**
     * Returns the duration, or throws if it is below the setting's minimum. If the setting is marked {@code positive},
     * a zero or negative value selects the default.
     */
    Duration inRange(Duration value) {
        if (positive && !value.isPositive()) {
            return GoDuration.parse(defaultValue);
        }
        String min = range.min();
        if (!min.isEmpty() && value.compareTo(GoDuration.parse(min)) < 0) {
            throw new ConfigException("%s must be >= %s, is %s"
                    .formatted(path, GoDuration.format(GoDuration.parse(min)), GoDuration.format(value)));
        }
        return value;
    }
}
