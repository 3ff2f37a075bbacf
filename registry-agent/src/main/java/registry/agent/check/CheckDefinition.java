package registry.agent.check;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonAnyGetter;
import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.compat.InheritsFields;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;

/**
 * A health check definition from a configuration file, a flag or the API. The components are named after Consul's JSON
 * fields. A missing string is empty, and a missing or zero duration is null. In a configuration file, the legacy
 * {@code script} field of Consul 0.3 is converted to an {@code args} list that runs the script with {@code /bin/sh -c}.
 *
 * @param id the check ID; if empty, {@code LocalState} derives one
 * @param status the initial status; critical if empty
 * @param h2pingUseTls whether an H2PING check uses TLS; true by default
 * @param failuresBeforeWarning the number of consecutive failures before the status becomes warning; 0 means the same
 *     as {@code failuresBeforeCritical}
 * @param outputMaxSize a lower output limit than the agent's, in bytes, or 0 for the agent's limit
 * @param kindMembers the non-empty JSON fields that are specific to one {@link Check} type
 */
public record CheckDefinition(
        @JsonAlias("CheckID") String id,
        String name,
        String notes,
        String serviceId,
        String status,
        String token,
        @JsonAlias("ScriptArgs") List<String> args,
        String aliasNode,
        String aliasService,
        @JsonProperty(defaultValue = "true") boolean h2pingUseTls,
        boolean tlsSkipVerify,
        String tlsServerName,
        @Nullable Duration interval,
        @Nullable Duration timeout,
        @Nullable Duration ttl,
        int successBeforePassing,
        int failuresBeforeWarning,
        int failuresBeforeCritical,
        @Nullable Duration deregisterCriticalServiceAfter,
        int outputMaxSize,

        @InheritsFields({
            GrpcCheck.class,
            HttpCheck.class,
            TcpCheck.class,
            UdpCheck.class,
            DockerCheck.class,
            H2PingCheck.class
        })
        @JsonAnySetter
        @JsonAnyGetter
        Map<String, JsonNode> kindMembers) {
    /** The longest TTL that does not count as {@linkplain #hasLongTtl long}. */
    public static final Duration MAX_HEARTBEAT_TTL = Duration.ofMinutes(2);

    public CheckDefinition {
        interval = orNull(interval);
        timeout = orNull(timeout);
        ttl = orNull(ttl);
        deregisterCriticalServiceAfter = orNull(deregisterCriticalServiceAfter);
        var fields = new TreeMap<String, JsonNode>(String.CASE_INSENSITIVE_ORDER);
        fields.putAll(kindMembers);
        fields.values().removeIf(Json::isZero);
        kindMembers = fields;
    }

    private static @Nullable Duration orNull(@Nullable Duration duration) {
        return duration == null || duration.isZero() ? null : duration;
    }

    public CheckDefinition withIdentity(String otherId, String otherName, String otherServiceId) {
        return copy(otherId, otherName, otherServiceId, token);
    }

    /**
     * Returns a copy of an alias check that reads its target with the given token. Returns this definition unchanged if
     * it already has a token or is not an alias check.
     */
    public CheckDefinition withAliasToken(String secret) {
        return isAlias() && token.isEmpty() ? copy(id, name, serviceId, secret) : this;
    }

    private CheckDefinition copy(String otherId, String otherName, String otherServiceId, String otherToken) {
        return new CheckDefinition(
                otherId,
                otherName,
                notes,
                otherServiceId,
                status,
                otherToken,
                args,
                aliasNode,
                aliasService,
                h2pingUseTls,
                tlsSkipVerify,
                tlsServerName,
                interval,
                timeout,
                ttl,
                successBeforePassing,
                failuresBeforeWarning,
                failuresBeforeCritical,
                deregisterCriticalServiceAfter,
                outputMaxSize,
                kindMembers);
    }

    /**
     * Returns the name of the check's type, such as {@code http}, or an empty string if the definition matches no
     * {@link CheckKind}.
     */
    public String type() {
        CheckKind kind = CheckKind.of(this, CheckKind.ALL);
        return kind == null ? "" : kind.type();
    }

    /**
     * Returns whether this is a TTL check whose TTL exceeds two minutes. Such a check belongs to a periodic job, which
     * may not report again for hours. A shorter TTL is a heartbeat, and may identify a primary.
     */
    public boolean hasLongTtl() {
        return type().equals("ttl") && ttl != null && ttl.compareTo(MAX_HEARTBEAT_TTL) > 0;
    }

    boolean has(String field) {
        return kindMembers.containsKey(field);
    }

    public boolean hasInterval() {
        return interval != null && interval.isPositive();
    }

    public boolean hasTtl() {
        return ttl != null && ttl.isPositive();
    }

    @JsonIgnore
    public boolean isAlias() {
        return !aliasNode.isEmpty() || !aliasService.isEmpty();
    }

    /**
     * Returns whether the check runs a command. Such a check requires {@code enable_script_checks} or
     * {@code enable_local_script_checks}.
     */
    @JsonIgnore
    public boolean isScript() {
        return !args.isEmpty();
    }
}
