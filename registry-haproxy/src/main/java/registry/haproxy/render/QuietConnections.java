package registry.haproxy.render;

import java.util.List;
import java.util.stream.Stream;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * The lines that keep the quiet connections of a TCP service open, for which the generated timeouts of HTTP requests
 * are too short. TCP keepalive detects a dead peer instead.
 */
final class QuietConnections {
    private final boolean usesDefaultTimeouts;

    /** The TCP frontends for which the user has set {@code timeout client}. */
    private final List<BackendSection> timedFrontends;

    /**
     * Finds the user's timeouts.
     *
     * @param hasDefaults whether the configuration contains the generated {@code defaults}
     * @param frontends the user's settings for every frontend
     */
    QuietConnections(ControllerConfig config, boolean hasDefaults, Stream<BackendSection> frontends) {
        this.usesDefaultTimeouts =
                hasDefaults && !config.haproxy().generated().timeout().setsIdle();
        this.timedFrontends = frontends
                .filter(frontend -> frontend.has("timeout client") && !frontend.isHttp())
                .toList();
    }

    /** Returns whether a backend gets these lines. Their {@code timeout tunnel} would override the user's timeouts. */
    boolean appliesTo(ServiceConfig service, BackendSection section) {
        return usesDefaultTimeouts
                && !section.isHttp()
                && Stream.of("timeout client", "timeout server", "timeout tunnel")
                        .noneMatch(section::has)
                && timedFrontends.stream()
                        .flatMap(frontend ->
                                Stream.concat(frontend.lines("use_backend"), frontend.lines("default_backend")))
                        .noneMatch(BackendSection.canSelect(service.key()));
    }

    /** Writes the lines of a {@code backend} or {@code listen} section. */
    static void renderBackend(ConfigLines out, BackendSection section) {
        out.add("timeout tunnel 8h");
        renderSide(out, section, "server", "srvtcpka");
        if (section.has("listen")) {
            renderFrontend(out, section);
        }
    }

    static void renderFrontend(ConfigLines out, BackendSection section) {
        renderSide(out, section, "client", "clitcpka");
    }

    private static void renderSide(ConfigLines out, BackendSection section, String side, String keepalive) {
        // A peer that does not close its half of the connection would otherwise get the tunnel timeout.
        addUnlessSet(out, section, "timeout " + side + "-fin", "2m");
        if (!section.has("no option " + keepalive)) {
            out.add("option " + keepalive);
            addUnlessSet(out, section, keepalive + "-idle", "60s");
            addUnlessSet(out, section, keepalive + "-intvl", "10s");
            addUnlessSet(out, section, keepalive + "-cnt", "6");
        }
    }

    private static void addUnlessSet(ConfigLines out, BackendSection section, String directive, String value) {
        if (!section.has(directive)) {
            out.add(directive + " " + value);
        }
    }
}
