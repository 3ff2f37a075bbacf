package registry.haproxy.render;

import static registry.haproxy.config.BackendSection.enables;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.duration.GoDuration;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ControllerConfig.CheckConfig;
import registry.haproxy.config.ControllerConfig.CheckTiming;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.HttpCheck;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * HAProxy's health check for one backend. Each setting is taken from the first of these sources that defines it: the
 * service's {@code check} key, the user's own HAProxy directives, and the defaults in this class. As an exception, no
 * HTTP check is added to a backend that defines its own check in the template.
 *
 * <p>The defaults tolerate a slow instance but remove a dead one quickly. An instance is marked as down after five
 * failed checks. If the instance refuses connections, this takes less than a second. If its checks time out after 2 s
 * each, this takes about 10 s, as it does with HAProxy's own defaults.
 *
 * @param directives lines to add to the backend section
 * @param serverOptions options to add to each server, each preceded by a space
 * @param isChecked whether a health check or an agent check can mark a server as down
 * @param startsDown whether the servers must pass a protocol-level check after HAProxy starts
 */
public record CheckPolicy(
        List<String> directives,
        String serverOptions,
        boolean isChecked,
        @JsonProperty("checks_protocol") boolean startsDown,
        Admission admission) {

    private static final Duration INTERVAL = Duration.ofMillis(500);
    private static final Duration FAST_INTERVAL = Duration.ofMillis(100);

    /** The longest default interval for a server that is down or is changing its state. */
    private static final Duration MAX_RECOVERY_INTERVAL = Duration.ofSeconds(1);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final int FALL = 5;

    /**
     * The default {@code rise}, which is the number of successful checks after which a server is marked as up. This
     * value is also the minimum {@code rise} for servers that use {@code slowstart}. With {@code rise 1}, HAProxy would
     * end a server's slow start early when it loads the server state file.
     */
    private static final int RISE = 2;

    private static final Duration HAPROXY_DEFAULT_INTERVAL = Duration.ofSeconds(2);

    /** The condition under which a server starts to receive traffic after it is added or leaves maintenance. */
    public enum Admission {
        IMMEDIATE,
        AFTER_CHECK,
        /**
         * The server receives traffic after its check passes. If it is the only usable server in the backend, it
         * receives traffic immediately.
         */
        AFTER_CHECK_UNLESS_ALONE;

        public boolean waitsForCheck(boolean hasUsableServer) {
            return this == AFTER_CHECK || (this == AFTER_CHECK_UNLESS_ALONE && hasUsableServer);
        }
    }

    /**
     * Returns the health check policy for a service.
     *
     * @param section the service's backend section, before the lines of this policy are added
     * @param isGenerated true if the controller generates the section, or false if the user wrote it in the template
     *     with a {@code @servers} directive
     * @param startsAsBackup whether the servers must be up when HAProxy starts, because another service relies on them
     */
    static CheckPolicy of(ServiceConfig service, BackendSection section, boolean isGenerated, boolean startsAsBackup) {
        CheckConfig check = service.check();
        String userOptions = section.serverOptions(service.servers().options());
        if (check.type() == CheckType.NONE) {
            boolean isChecked = enables(userOptions, "check") || enables(userOptions, "agent-check");
            return new CheckPolicy(List.of(), "", isChecked, false, Admission.IMMEDIATE);
        }
        List<String> directives = new ArrayList<>();
        if (check.type() == CheckType.HTTP && (isGenerated || !section.definesCheck())) {
            HttpCheck http = check.http();
            String host = Objects.requireNonNullElse(http.host(), service.key());
            directives.add("option httpchk");
            directives.add("http-check send meth %s uri '%s' ver HTTP/1.1 hdr Host %s"
                    .formatted(http.method(), http.path(), host));
            directives.add("http-check expect status " + http.expect());
        }
        boolean isProtocolCheck =
                check.type() == CheckType.HTTP || !section.checkLines().isEmpty();
        Duration timeout = check.timing().timeout();
        if (timeout == null && isProtocolCheck && !section.has("timeout check")) {
            // Without "timeout check", HAProxy uses the check interval as the timeout. Do the same,
            // but allow at least TIMEOUT.
            Duration interval = Optional.ofNullable(check.timing().interval())
                    .or(() -> interval("inter", userOptions))
                    .orElse(TIMEOUT);
            timeout = interval.compareTo(TIMEOUT) > 0 ? interval : TIMEOUT;
        }
        if (timeout != null) {
            directives.add("timeout check " + ConfigLines.millis(timeout));
        }
        Admission admission = Admission.IMMEDIATE;
        if (isProtocolCheck && !section.isHttp()) {
            admission = Admission.AFTER_CHECK;
        } else if (isProtocolCheck || usesTls(service, userOptions)) {
            // A server that uses TLS also waits for its first check, even if that check only connects. The check's TLS
            // handshake detects an invalid certificate before client requests fail on it.
            admission = Admission.AFTER_CHECK_UNLESS_ALONE;
        }
        // While the servers wait for their first check, a backup would take the clients. A TCP connection or a sticky
        // client would then stay there.
        boolean startsUp = startsAsBackup
                || section.hasBackupServer()
                || service.failover().standby() != null;
        return new CheckPolicy(
                List.copyOf(directives),
                serverOptions(service, userOptions),
                true,
                isProtocolCheck && (!startsUp || service.balancing().singleWriter()),
                admission);
    }

    private static boolean usesTls(ServiceConfig service, String userOptions) {
        return service.servers().tls() != null || enables(userOptions, "ssl") || enables(userOptions, "check-ssl");
    }

    private static String serverOptions(ServiceConfig service, String userOptions) {
        CheckTiming timing = service.check().timing();
        // HAProxy also uses the check interval as the connect timeout. With TLS, use a longer
        // interval to leave time for the handshake.
        Duration interval = usesTls(service, userOptions) ? TIMEOUT : INTERVAL;
        Integer rise = timing.rise();
        if (rise != null && hasOption(userOptions, "slowstart")) {
            rise = Math.max(rise, RISE);
        }
        Duration effective = Optional.ofNullable(timing.interval())
                .or(() -> interval("inter", userOptions))
                .orElse(interval);
        boolean isSlow = effective.compareTo(MAX_RECOVERY_INTERVAL) > 0;
        // The user's "inter" comes with HAProxy's "fall 3", for which FAST_INTERVAL would mark a
        // server as down after a very short failure.
        Duration fast = timing.fastInterval();
        if (fast == null && hasOption(userOptions, "inter") && !hasOption(userOptions, "fastinter")) {
            fast = isSlow ? MAX_RECOVERY_INTERVAL : effective;
        }
        // "downinter" limits the wait for a check after HAProxy or an instance has restarted.
        boolean setsDownInterval = isSlow && !hasOption(userOptions, "downinter");
        return " check"
                + option("inter", timing.interval(), interval, userOptions)
                + option("fastinter", fast, FAST_INTERVAL, userOptions)
                + (setsDownInterval ? " downinter " + ConfigLines.millis(MAX_RECOVERY_INTERVAL) : "")
                + option("fall", timing.fall(), FALL, userOptions)
                + option("rise", rise, RISE, userOptions);
    }

    /**
     * Formats one server option, such as {@code fall 5}, with a leading space. The first rule that applies determines
     * the result:
     *
     * <ol>
     *   <li>If {@code configured} is not null, the option has that value.
     *   <li>If the user's server options set this option, or if they set {@code inter}, the result is an empty string.
     *       HAProxy then uses the user's value or its own default.
     *   <li>Otherwise, the option has the value {@code defaultValue}.
     * </ol>
     */
    private static String option(String name, @Nullable Object configured, Object defaultValue, String userOptions) {
        if (configured == null && hasOption(userOptions, "(inter|" + name + ")")) {
            return "";
        }
        Object value = Objects.requireNonNullElse(configured, defaultValue);
        return " " + name + " " + (value instanceof Duration time ? ConfigLines.millis(time) : value);
    }

    static boolean hasOption(String options, String regex) {
        return options.matches(".* " + regex + "( .*)?");
    }

    /** Returns the longest time between two checks of a server with these options. */
    static Duration longestInterval(String options) {
        Duration regular = interval("inter", options).orElse(HAPROXY_DEFAULT_INTERVAL);
        return Collections.max(List.of(
                regular,
                interval("fastinter", options).orElse(regular),
                interval("downinter", options).orElse(regular)));
    }

    private static Optional<Duration> interval(String name, String options) {
        Matcher inter = Pattern.compile(" " + name + " (\\d+)([a-z]*)").matcher(options);
        Duration last = null;
        while (inter.find()) {
            String unit = inter.group(2).isEmpty() ? "ms" : inter.group(2);
            last = unit.matches("ms|s|m|h") ? GoDuration.parse(inter.group(1) + unit) : null;
        }
        return Optional.ofNullable(last);
    }
}
