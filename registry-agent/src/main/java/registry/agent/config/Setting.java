package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.time.Duration;
import java.util.Locale;
import registry.api.json.GoDuration;

/** One line of {@code settings.txt}. That file describes the columns. */
record Setting(
        String path,
        String name,
        ValueType type,
        String range,
        boolean positive,
        String absent,
        String flag,
        Effect effect,
        String since,
        String meaning) {

    enum Effect {
        STARTUP,
        RELOAD,
        IGNORED,
        REJECTED
    }

    /** Returns why the key is ignored or rejected, in a form that can end a sentence. */
    String reason() {
        boolean isWord = meaning.length() > 1 && !Character.isUpperCase(meaning.charAt(1));
        return isWord
                ? meaning.substring(0, 1).toLowerCase(Locale.ROOT) + meaning.substring(1)
                : meaning;
    }

    /**
     * Returns the value after checking its range. For a positive setting, zero and negative values
     * select the default.
     */
    long inRange(long value) {
        if (positive && value <= 0) {
            return Long.parseLong(absent);
        }
        String least = limit(0);
        String most = limit(1);
        boolean tooSmall = !least.isEmpty() && value < Long.parseLong(least);
        boolean tooLarge = !most.isEmpty() && value > Long.parseLong(most);
        throwIf(
                tooSmall || tooLarge,
                "%s cannot be %d. Must be %s",
                path,
                value,
                most.isEmpty() ? "at least " + least : "between " + least + " and " + most);
        return value;
    }

    /**
     * Returns the duration after checking its minimum. For a positive setting, zero and negative
     * values select the default.
     */
    Duration inRange(Duration value) {
        if (positive && !value.isPositive()) {
            return GoDuration.parse(absent);
        }
        String least = limit(0);
        if (!least.isEmpty() && value.compareTo(GoDuration.parse(least)) < 0) {
            throw new ConfigException(
                    "%s must be >= %s, is %s"
                            .formatted(
                                    path,
                                    GoDuration.format(GoDuration.parse(least)),
                                    GoDuration.format(value)));
        }
        return value;
    }

    private String limit(int index) {
        return range.isEmpty() ? "" : range.split("\\.\\.", -1)[index];
    }
}
