package registry.api;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The permissions of a token or role. They come from the linked policies and from generated policies. Each service
 * identity, node identity and templated policy generates one policy. Empty lists are omitted from the JSON.
 */
@JsonInclude(JsonInclude.Include.NON_EMPTY)
public record AclGrants(
        List<Link> policies,
        List<ServiceIdentity> serviceIdentities,
        List<NodeIdentity> nodeIdentities,
        List<TemplatedPolicy> templatedPolicies) {
    public static final AclGrants NONE = new AclGrants(List.of(), List.of(), List.of(), List.of());

    public AclGrants withPolicies(List<Link> newPolicies) {
        return new AclGrants(newPolicies, serviceIdentities, nodeIdentities, templatedPolicies);
    }

    /** A reference to a policy or role. A request may give either the ID or the name. */
    public record Link(String id, String name) {}

    /**
     * Grants the permissions that a service needs to register itself and to discover other services.
     *
     * @param datacenters the datacenters in which the identity applies, or an empty list for all
     */
    public record ServiceIdentity(
            String serviceName,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> datacenters) {}

    /** Grants the permissions that an agent needs to register its node and to discover services. */
    public record NodeIdentity(String nodeName, String datacenter) {}

    /**
     * A policy that is generated from a template.
     *
     * @param templateName the name of the template, such as {@code builtin/service}
     * @param datacenters the datacenters in which the policy applies, or an empty list for all
     */
    @JsonIgnoreProperties("TemplateID")
    public record TemplatedPolicy(
            String templateName,

            @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable
            Variables templateVariables,

            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> datacenters) {}

    /**
     * The values that are substituted into a policy template.
     *
     * @param name spelled {@code Name} in stored and replicated data, and {@code name} in API responses
     */
    public record Variables(@JsonAlias("name") String name) {}
}
