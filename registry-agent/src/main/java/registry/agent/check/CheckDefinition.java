package registry.agent.check;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonAnyGetter;
import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.compat.InheritsFields;
import registry.api.json.Json;

/**
 * A check as a file, a flag or the API defines it. The components have the names of Consul's
 * members. Missing text is empty, a missing duration null. The form {@code script} of Consul 0.3
 * arrives as {@code args} {@code ["/bin/sh","-c",SCRIPT]}.
 *
 * @param id empty: derived by {@code LocalState}
 * @param status initial status, empty: critical
 * @param h2pingUseTls true unless the definition says otherwise
 * @param failuresBeforeWarning 0: as {@code failuresBeforeCritical}
 * @param outputMaxSize bytes of output kept, 0: the agent's default
 * @param kindMembers the members that only the {@link Check} of one kind reads, those with a value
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
    public CheckDefinition {
        interval = orNull(interval);
        timeout = orNull(timeout);
        ttl = orNull(ttl);
        deregisterCriticalServiceAfter = orNull(deregisterCriticalServiceAfter);
        var given = new TreeMap<String, JsonNode>(String.CASE_INSENSITIVE_ORDER);
        given.putAll(kindMembers);
        given.values().removeIf(Json::isZero);
        kindMembers = given;
    }

    private static @Nullable Duration orNull(@Nullable Duration duration) {
        return duration == null || duration.isZero() ? null : duration;
    }

    public CheckDefinition as(String otherId, String otherName, String otherServiceId) {
        return copy(otherId, otherName, otherServiceId, token);
    }

    /**
     * Returns an alias check that reads its target with the given token, unless it has a token of
     * its own. Other checks need no token and are returned unchanged.
     */
    public CheckDefinition withAliasToken(String secret) {
        return isAlias() && token.isEmpty() ? copy(id, name, serviceId, secret) : this;
    }

    private CheckDefinition copy(
            String otherId, String otherName, String otherServiceId, String otherToken) {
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

    /** The type of its {@link CheckKind}; empty for a check that only keeps a state. */
    public String type() {
        CheckKind kind = CheckKind.of(this, CheckKind.ALL);
        return kind == null ? "" : kind.type();
    }

    boolean has(String member) {
        return kindMembers.containsKey(member);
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

    /** True when it runs a program of the node: governed by {@code enable_script_checks}. */
    @JsonIgnore
    public boolean isScript() {
        return !args.isEmpty();
    }
}
