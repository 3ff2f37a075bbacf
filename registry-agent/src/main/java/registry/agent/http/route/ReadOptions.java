package registry.agent.http.route;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig.Queries;
import registry.api.ApiException;
import registry.api.json.GoDuration;
import registry.rpc.Consistency;

/**
 * How fresh an answer has to be and how long it may be held. Source: Consul 1.9.8
 *
 * @param maxStale of a stale answer; zero for any age
 * @param cached the client would take an answer from the agent's cache
 * @param minIndex 0 answers at once
 * @param maxWait jitter included
 */
public record ReadOptions(
        Consistency consistency,
        Duration maxStale,
        boolean cached,
        long minIndex,
        Duration maxWait) {

    /** The value of {@code X-Consul-Effective-Consistency}. */
    public String effective() {
        return switch (consistency) {
            case DEFAULT -> "leader";
            case CONSISTENT -> "consistent";
            case STALE -> "stale";
        };
    }

    /**
     * @param discovery a read of catalogue or health, which {@code discovery_max_stale} makes stale
     *     when nothing else is asked
     * @throws ApiException with Consul's text when parameters are wrong or contradict each other
     */
    public static ReadOptions of(ApiRequest request, Queries config, boolean discovery) {
        QueryString query = request.query();
        boolean stale = query.has("stale");
        boolean consistent = query.has("consistent");
        boolean cached = query.has("cached") && config.useCache();
        boolean chosen = stale || consistent || cached || query.has("leader");
        Duration maxStale = Duration.ZERO;
        String maxStaleText = query.first("max_stale");
        if (!maxStaleText.isEmpty()) {
            Duration parsed = duration(maxStaleText);
            if (parsed == null) {
                throw ApiException.badRequest("Invalid max_stale value \"" + maxStaleText + "\"");
            }
            if (parsed.isPositive()) {
                maxStale = parsed;
                stale = true;
                chosen = true;
            }
        }
        if (!chosen && discovery && config.discoveryMaxStale().isPositive()) {
            maxStale = config.discoveryMaxStale();
            stale = true;
        }
        if (stale && consistent) {
            throw conflict("stale");
        }
        if (cached && consistent) {
            throw conflict("cached");
        }
        Duration wait = waitOf(query.first("wait"));
        long index = indexOf(query.first("index"));
        var consistency =
                consistent
                        ? Consistency.CONSISTENT
                        : stale ? Consistency.STALE : Consistency.DEFAULT;
        return new ReadOptions(
                consistency,
                maxStale,
                cached,
                index,
                index == 0 ? Duration.ZERO : hold(wait, config.defaultTime(), config.maxTime()));
    }

    private static ApiException conflict(String word) {
        return ApiException.badRequest(
                "Cannot specify ?" + word + " with ?consistent, conflicting semantics.");
    }

    /** What {@code wait} asks for; zero when it is absent. */
    public static Duration waitOf(String text) {
        Duration wait = text.isEmpty() ? Duration.ZERO : duration(text);
        if (wait == null) {
            throw ApiException.badRequest("Invalid wait time");
        }
        return wait;
    }

    /**
     * The hold for a wish: a default in the place of none, at most the limit, and up to a 16th more
     * so that not all come back at once.
     */
    public static Duration hold(Duration wish, Duration usual, Duration limit) {
        Duration wait = wish.isPositive() ? wish : usual;
        if (wait.compareTo(limit) > 0) {
            wait = limit;
        }
        return wait.plusNanos(ThreadLocalRandom.current().nextLong(wait.toNanos() / 16 + 1));
    }

    private static long indexOf(String text) {
        if (text.isEmpty()) {
            return 0;
        }
        try {
            if (text.charAt(0) != '-' && text.charAt(0) != '+') {
                // No index ever exceeds the signed range: such a request blocks, as with any index
                // from the future.
                long index = Long.parseUnsignedLong(text);
                return index < 0 ? Long.MAX_VALUE : index;
            }
        } catch (NumberFormatException e) {
            // Said below.
        }
        throw ApiException.badRequest("Invalid index");
    }

    private static @Nullable Duration duration(String text) {
        try {
            return GoDuration.parse(text);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }
}
