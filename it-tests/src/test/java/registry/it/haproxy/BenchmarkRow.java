package registry.it.haproxy;

import java.util.Locale;

/**
 * The rows of the benchmark table. Each row has a label, and may have a unit and a target value. For comparison, some
 * rows also show the best result that other tools achieved.
 */
enum BenchmarkRow {
    CHECK_OUT("check fails → removed from HAProxy, p99", "ms", "7–29", 100),
    CHECK_FAILED("… failed requests", "", "", 0),
    KILL_200_OUT("kill -9 of a backend at 200 req/s → removed", "ms", "410", 1000),
    KILL_200_FAILED("… failed requests", "", "0", 0),
    KILL_1000_OUT("kill -9 of a backend at 1,000 req/s → removed", "ms", "", 1000),
    KILL_1000_FAILED("… failed requests", "", "", 0),
    NODE_200_OUT("kill -9 of agent and backend at 200 req/s → removed", "ms", "470", 1000),
    NODE_200_FAILED("… failed requests", "", "0", 0),
    NODE_1000_OUT("kill -9 of agent and backend at 1,000 req/s → removed", "ms", "", 1000),
    NODE_1000_FAILED("… failed requests", "", "", 0),
    FREEZE_200_OUT("frozen backend, registry check every 1 s, 200 req/s → removed", "ms", "1,400–1,600", 2500),
    FREEZE_200_FAILED("… failed requests"),
    FREEZE_1000_OUT("frozen backend, registry check every 1 s, 1,000 req/s → removed", "ms", "", 2500),
    FREEZE_1000_FAILED("… failed requests"),
    FROZEN_NODE_OUT("frozen agent and backend at 200 req/s → removed", "ms", "1,400–1,600", 11_500),
    FROZEN_NODE_FAILED("… failed requests"),
    FROZEN_TCP_OUT("frozen backend, registry check every 10 s, HAProxy TCP check → removed", "ms", "", 21_000),
    FROZEN_TCP_FAILED("… failed requests at 20 req/s"),
    FROZEN_HTTP_OUT("frozen backend, registry check every 10 s, HAProxy HTTP check → removed", "ms", "", 11_500),
    FROZEN_HTTP_FAILED("… failed requests at 20 req/s"),
    REGISTER("register → HTTP check passed → first request", "ms", "30–60 without a check", 1000),
    DRAINED_FAILED("rolling replacement with draining: failed requests", "", "0", 0),
    DRAINED_RELOADS("… reloads", "", "0", 0),
    UNDRAINED_FAILED("rolling replacement with kill -9: failed requests", "", "0", 0),
    UNDRAINED_RELOADS("… reloads", "", "0", 0),
    FLAP_RELOADS("flapping at 20 Hz for 10 s: reloads", "", "0", 0),
    FLAP_CPU("… CPU usage of registry-haproxy (one core = 100)", "%", "41 (whole host)", 5),
    FLAP_CONVERGENCE("… time to converge afterward", "ms", "", 1000),
    FLAP_FAILED("… failed requests", "", "", 0),
    OUTAGE_FAILED("registry down for 15 s, registry-haproxy restarted: failed requests", "", "0", 0),
    OUTAGE_LOST("… backends lost", "", "0", 0),
    OUTAGE_CATCH_UP("… agent restarted → first request to a new instance", "ms", "20–30", 1000),
    EMPTY_KEEP("all instances critical, on_empty keep: failed requests", "", "not supported", 0),
    EMPTY_DROP("… time until 503 with on_empty drop", "ms", "", 1000),
    EMPTY_AFTER("… time until 503 with on_empty after 2s, minus the 2 s", "ms", "", 1500),
    EMPTY_RECOVERY("… time to recover", "ms", "20", 200),
    HOSTILE_INJECTIONS("over 1,000 hostile registrations: successful injections", "", "0 of 8", 0),
    HOSTILE_FAILED("… failed requests", "", "", 0),
    HOSTILE_UNREPORTED("… not reported in status", "", "", 0),
    HOSTILE_REGISTER("… register → first request during the attack", "ms", "", 1000),
    BURSTS_NOT_CONVERGED("20 bursts of configuration changes: bursts that did not converge", "", "15", 0),
    BURSTS_FAILED("… failed requests", "", "0", 0),
    RESTART_ERRORS("HAProxy killed and restarted: errors in the first 60 requests", "", "", 0),
    RESTART_NO_REGISTRY_ERRORS("… with the registry down", "", "", 0),
    RESTART_FILE_ONLY_ERRORS("… with the registry and registry-haproxy down", "", "", 0),
    SCALE_LAG("200 × 20 instances, 50 changes/s, 60 s: lag, max", "ms", "", 1000),
    SCALE_RELOADS("… reloads", "", "", 0),
    SCALE_RSS("… RSS of registry-haproxy", "MB", "", 150),
    SCALE_CPU("… CPU usage of registry-haproxy (one core = 100)", "%", "", 30),
    LAG("100 × 20 instances, 10 changes/s: lag, p99", "ms", "", 1000),
    RELOAD_LAG("… during continuous reloads", "ms", "", 1000),
    IDLE_CPU("20 × 10 instances, idle: CPU usage of registry-haproxy (one core = 100)", "%", "", 5),
    HOP_KEEP("latency added by HAProxy, p50, keep-alive", "ms", "0.12–0.17", 0.2),
    HOP_CLOSE("latency added by HAProxy, p50, new connection per request", "ms", "0.15–0.23", 0.2);

    private final String label;
    private final String unit;
    private final String bestKnown;
    private final double target;

    /** Creates a row that reports a count, such as a number of failed requests, and has no target value. */
    BenchmarkRow(String label) {
        this(label, "", "", Double.POSITIVE_INFINITY);
    }

    BenchmarkRow(String label, String unit, String bestKnown, double target) {
        this.label = label;
        this.unit = unit;
        this.bestKnown = bestKnown;
        this.target = target;
    }

    String label() {
        return unit.isEmpty() ? label : label + ", " + unit;
    }

    String bestKnown() {
        return bestKnown;
    }

    /** Returns whether the row is a count. For a count, the table shows the worst run instead of the median. */
    boolean isCount() {
        return unit.isEmpty();
    }

    String target() {
        if (Double.isInfinite(target)) {
            return "none";
        }
        return isCount() ? (target == 0 ? "0" : "≤ " + format(target)) : "< " + format(target);
    }

    boolean isMet(double result) {
        return isCount() ? result <= target : result < target;
    }

    static String format(double value) {
        int decimals = value == Math.rint(value) || value >= 100 ? 0 : value >= 10 ? 1 : 2;
        return String.format(Locale.ROOT, "%,." + decimals + "f", value);
    }
}
