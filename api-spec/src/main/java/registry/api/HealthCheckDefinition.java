package registry.api;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.api.json.IgnoresUnknownFields;

/**
 * Describes how an external monitor runs a check that was registered in the catalog. Servers store the definition but
 * do not run the check. Unset fields are omitted from the JSON. See developer.hashicorp.com/consul/api-docs/catalog.
 */
@IgnoresUnknownFields
@JsonInclude(JsonInclude.Include.NON_DEFAULT)
public record HealthCheckDefinition(
        @JsonAlias("IntervalDuration") @Nullable Duration interval,
        @JsonAlias("TimeoutDuration") @Nullable Duration timeout,

        @JsonAlias("DeregisterCriticalServiceAfterDuration") @Nullable
        Duration deregisterCriticalServiceAfter,

        @Nullable String http,
        @Nullable Map<String, List<String>> header,
        @Nullable String method,
        @Nullable String body,
        boolean disableRedirects,
        @Nullable String tlsServerName,
        boolean tlsSkipVerify,
        @Nullable String tcp,
        @JsonProperty("TCPUseTLS") boolean tcpUseTls,
        @Nullable String udp,
        int outputMaxSize,
        @Nullable List<String> scriptArgs,
        @JsonProperty("DockerContainerID") @Nullable String dockerContainerId,
        @Nullable String shell,
        @JsonProperty("GRPC") @Nullable String grpc,
        @JsonProperty("GRPCUseTLS") boolean grpcUseTls,
        @JsonProperty("H2PING") @Nullable String h2ping,
        @JsonProperty("H2PingUseTLS") boolean h2pingUseTls,
        @JsonProperty("OSService") @Nullable String osService,
        @Nullable String sessionName,
        @Nullable String aliasNode,
        @Nullable String aliasService,
        @Nullable Duration ttl) {
    public static final HealthCheckDefinition NONE = new HealthCheckDefinition(
            null, null, null, null, null, null, null, false, null, false, null, false, null, 0, null, null, null, null,
            false, null, false, null, null, null, null, null);
}
