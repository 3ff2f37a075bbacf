package registry.api.duration;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Duration;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses and formats durations in Go's syntax, which Consul uses in its configuration and API: {@code "10s"},
 * {@code "1m30s"}, {@code "1.5h"}, {@code "-5ms"} or {@code "0"}. The units are ns, us (µs), ms, s, m and h. See
 * pkg.go.dev/time#ParseDuration.
 */
public final class GoDuration {
    private static final Map<String, Long> UNITS = Map.of(
            "ns",
            1L,
            "us",
            1_000L,
            "µs",
            1_000L,
            "μs",
            1_000L,
            "ms",
            1_000_000L,
            "s",
            1_000_000_000L,
            "m",
            60_000_000_000L,
            "h",
            3_600_000_000_000L);

    private static final Pattern PART = Pattern.compile("([0-9]+\\.?[0-9]*|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h)");

    private GoDuration() {}

    /**
     * Parses a duration.
     *
     * @throws IllegalArgumentException if the syntax is invalid, the text is longer than 100 characters, or the
     *     duration exceeds 292 years
     */
    public static Duration parse(String text) {
        boolean negative = text.startsWith("-");
        String rest = negative || text.startsWith("+") ? text.substring(1) : text;
        if (rest.equals("0") || rest.equals("0s")) {
            return Duration.ZERO;
        }
        Matcher part = PART.matcher(rest);
        BigDecimal nanos = BigDecimal.ZERO;
        int position = 0;
        while (text.length() <= 100 && part.region(position, rest.length()).lookingAt()) {
            BigDecimal unit = BigDecimal.valueOf(UNITS.getOrDefault(part.group(2), 0L));
            nanos = nanos.add(new BigDecimal(part.group(1)).multiply(unit));
            position = part.end();
        }
        if (position == 0 || position < rest.length()) {
            throw new IllegalArgumentException(
                    "%s duration \"%s\", expected a number with a unit as in \"10s\" or \"1m30s\""
                            .formatted(rest.matches("[0-9.]+") ? "missing unit in" : "invalid", text));
        }
        BigInteger totalNanos = (negative ? nanos.negate() : nanos).toBigInteger();
        if (totalNanos.bitLength() >= Long.SIZE) {
            throw new IllegalArgumentException("invalid duration \"" + text + "\", expected at most 292 years");
        }
        return Duration.ofNanos(totalNanos.longValue());
    }

    /** Formats a duration as Go does, for example {@code "1m30s"}, {@code "200ms"} or {@code "0s"}. */
    public static String format(Duration duration) {
        if (duration.isZero()) {
            return "0s";
        }
        String sign = duration.isNegative() ? "-" : "";
        Duration length = duration.abs();
        if (length.toSeconds() == 0) {
            long nanos = length.toNanos();
            String unit = nanos < 1_000 ? "ns" : nanos < 1_000_000 ? "µs" : "ms";
            return sign + decimal(nanos, UNITS.getOrDefault(unit, 1L)) + unit;
        }
        long hours = length.toHours();
        long minutes = length.toMinutes();
        return sign
                + (hours > 0 ? hours + "h" : "")
                + (minutes > 0 ? minutes % 60 + "m" : "")
                + decimal(length.minusMinutes(minutes).toNanos(), 1_000_000_000)
                + "s";
    }

    private static String decimal(long value, long unit) {
        return BigDecimal.valueOf(value)
                .divide(BigDecimal.valueOf(unit))
                .stripTrailingZeros()
                .toPlainString();
    }
}
