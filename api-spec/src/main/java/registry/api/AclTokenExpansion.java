package registry.api;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;

/**
 * The fields that {@code ?expanded} adds to a token.
 *
 * @param expandedPolicies all policies that apply to the token, including generated ones
 */
public record AclTokenExpansion(
        List<AclPolicy> expandedPolicies,
        @JsonProperty("AgentACLDefaultPolicy") String defaultPolicy) {}
