package registry.agent.http.route;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig.Queries;
import registry.api.ApiException;
import registry.api.duration.GoDuration;
import registry.rpc.Consistency;

/**
 * The consistency and blocking query options of a read, parsed as in Consul 1.9.8.
 *
 * @param maxStale the maximum age of a stale response, or zero for no limit
 * @param cached whether the client accepts a response from the agent's cache
 * @param minIndex the index to block on, or 0 to respond immediately
 * @param maxWait the maximum time to block, including jitter
 */
public record ReadOptions(Consistency consistency, Duration maxStale, boolean cached, long minIndex, Duration maxWait) {

    /** The response header whose value a client passes as the {@code index} of its next blocking query. */
    public static final String INDEX_HEADER = "X-Consul-Index";

    /** The response header whose value a client passes as the {@code hash} of its next blocking query. */
    public static final String HASH_HEADER = "X-Consul-Contenthash";

    /** Returns the value of the {@code X-Consul-Effective-Consistency} header. */
    public String effective() {
        return switch (consistency) {
            case DEFAULT -> "leader";
            case CONSISTENT -> "consistent";
            case STALE -> "stale";
        };
    }

    /** Returns the options that apply when a stale read is repeated on the leader. */
    public ReadOptions onLeader() {
        return new ReadOptions(Consistency.DEFAULT, Duration.ZERO, cached, minIndex, maxWait);
    }

    /**
     * Parses the options of a request.
     *
     * @param discovery whether this is a catalog, health or prepared query read. Such a read defaults to stale mode if
     *     {@code discovery_max_stale} is set.
     * @throws ApiException BAD_REQUEST with Consul's message if parameters are invalid or conflict
     */
    public static ReadOptions of(ApiRequest request, Queries config, boolean discovery) {
        QueryString query = request.query();
        boolean stale = query.has("stale");
        boolean consistent = query.has("consistent");
        boolean cached = query.has("cached") && config.useCache();
        boolean hasExplicitMode = stale || consistent || cached || query.has("leader");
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
                hasExplicitMode = true;
            }
        }
        if (!hasExplicitMode && discovery && config.discoveryMaxStale().isPositive()) {
            maxStale = config.discoveryMaxStale();
            stale = true;
        }
        if (stale && consistent) {
            throw conflict("stale");
        }
        if (cached && consistent) {
            throw conflict("cached");
        }
        Duration wait = parseWait(query.first("wait"));
        long index = parseIndex(query.first("index"));
        var consistency = consistent ? Consistency.CONSISTENT : stale ? Consistency.STALE : Consistency.DEFAULT;
        return new ReadOptions(
                consistency,
                maxStale,
                cached,
                index,
                index == 0 ? Duration.ZERO : waitTimeWithJitter(wait, config.defaultTime(), config.maxTime()));
    }

    private static ApiException conflict(String parameter) {
        return ApiException.badRequest("Cannot specify ?" + parameter + " with ?consistent, conflicting semantics.");
    }

    /**
     * Parses the {@code wait} parameter. Returns zero if it is empty.
     *
     * @throws ApiException BAD_REQUEST if it is not a valid duration
     */
    public static Duration parseWait(String text) {
        Duration wait = text.isEmpty() ? Duration.ZERO : duration(text);
        if (wait == null) {
            throw ApiException.badRequest("Invalid wait time");
        }
        return wait;
    }

    /**
     * Returns how long a blocking query may wait. The requested time, or the default if none was requested, is capped
     * at the limit. Random jitter of up to 1/16 of that time is then added, so that queries do not all return at the
     * same time.
     */
    public static Duration waitTimeWithJitter(Duration requested, Duration defaultWait, Duration limit) {
        Duration wait = requested.isPositive() ? requested : defaultWait;
        if (wait.compareTo(limit) > 0) {
            wait = limit;
        }
        return wait.plusNanos(ThreadLocalRandom.current().nextLong(wait.toNanos() / 16 + 1));
    }

    private static long parseIndex(String text) {
        if (text.isEmpty()) {
            return 0;
        }
        try {
            if (text.charAt(0) != '-' && text.charAt(0) != '+') {
                // The index is an unsigned 64-bit number. Treat any value above Long.MAX_VALUE as Long.MAX_VALUE. This
                // does not change how the query behaves, because both values are greater than any Raft index.
                long index = Long.parseUnsignedLong(text);
                return index < 0 ? Long.MAX_VALUE : index;
            }
        } catch (NumberFormatException e) {
            // Fall through to the error below.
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
