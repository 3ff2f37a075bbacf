package registry.server.acl;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.AclGrants;
import registry.api.AclGrants.NodeIdentity;
import registry.api.AclGrants.ServiceIdentity;
import registry.api.AclGrants.TemplatedPolicy;
import registry.api.AclPolicy;
import registry.api.AclPolicyTemplate;
import registry.api.ApiException;
import registry.common.acl.AccessLevel;
import registry.common.acl.Resource;
import registry.common.acl.Rule;

/**
 * The ACL rules of service identities, node identities and templated policies. The templates that Consul also has are
 * taken from its documentation.
 */
public final class PolicyTemplates {
    private static final Rule SERVICES = wildcardRule(Resource.SERVICE, AccessLevel.READ);
    private static final Rule NODES = wildcardRule(Resource.NODE, AccessLevel.READ);

    /** Whether a template has the variable {@code name}. */
    private enum NameVariable {
        NONE,
        OPTIONAL,
        REQUIRED
    }

    private enum Template {
        SERVICE("builtin/service", NameVariable.REQUIRED, "register a service and discover others"),
        NODE("builtin/node", NameVariable.REQUIRED, "register a node"),
        /**
         * Its variable is any node name. Without one, the template grants no session, so that a policy can grant them
         * for a prefix of node names instead.
         */
        HAPROXY(
                "builtin/registry-haproxy",
                NameVariable.OPTIONAL,
                "run registry-haproxy with the agent on the named node"),
        DNS("builtin/dns", NameVariable.NONE, "answer DNS queries"),
        NOTIFICATIONS("builtin/notifications", NameVariable.NONE, "read the health summary"),
        NOMAD_SERVER("builtin/nomad-server", NameVariable.NONE, "run a Nomad server"),
        NOMAD_CLIENT("builtin/nomad-client", NameVariable.NONE, "run a Nomad client");

        final String templateName;
        final NameVariable variable;
        final String purpose;

        Template(String templateName, NameVariable variable, String purpose) {
            this.templateName = templateName;
            this.variable = variable;
            this.purpose = purpose;
        }

        static Optional<Template> of(TemplatedPolicy policy) {
            return Stream.of(values())
                    .filter(each -> each.templateName.equals(policy.templateName()))
                    .findFirst();
        }
    }

    /** The pattern for the name in a service identity, a node identity or a templated policy. */
    private static final Pattern NAME = Pattern.compile("[a-z0-9]([a-z0-9\\-_]{0,254}[a-z0-9])?");

    private PolicyTemplates() {}

    public static SortedMap<String, AclPolicyTemplate> all() {
        var all = new TreeMap<String, AclPolicyTemplate>();
        for (Template template : Template.values()) {
            all.put(template.templateName, describe(template));
        }
        return all;
    }

    private static AclPolicyTemplate describe(Template template) {
        String withName = "{\"type\":\"object\",\"properties\":{\"name\":{\"type\":\"string\"}},\"required\":[%s]}";
        String schema = switch (template.variable) {
            case NONE -> "";
            case OPTIONAL -> withName.formatted("");
            case REQUIRED -> withName.formatted("\"name\"");
        };
        return new AclPolicyTemplate(
                template.templateName,
                schema,
                rules(template, "{{.Name}}"),
                "Grants the permissions to " + template.purpose + ".");
    }

    /**
     * Returns the template with the given name.
     *
     * @throws ApiException BAD_REQUEST if there is none
     */
    static AclPolicyTemplate named(String name) {
        AclPolicyTemplate template = all().get(name);
        if (template == null) {
            throw ApiException.badRequest(
                    "Invalid templated policy Name: %s, expected one of %s", name, all().keySet());
        }
        return template;
    }

    /** Returns the services for which the grants have an identity or the equivalent template. */
    static Stream<String> serviceNames(AclGrants grants) {
        return Stream.concat(
                grants.serviceIdentities().stream().map(ServiceIdentity::serviceName),
                grants.templatedPolicies().stream()
                        .filter(policy -> policy.templateName().equals(Template.SERVICE.templateName))
                        .map(PolicyTemplates::name));
    }

    /**
     * Returns the policy that a template generates.
     *
     * @throws ApiException BAD_REQUEST if the template or its variables are invalid
     */
    static AclPolicy preview(String name, AclGrants.Variables variables) {
        var policy = new TemplatedPolicy(name, variables, List.of());
        try {
            check(new AclGrants(List.of(), List.of(), List.of(), List.of(policy)));
        } catch (ApiException e) {
            throw ApiException.badRequest(e.text());
        }
        return AclPolicy.of("", name, named(name).description(), rules(policy));
    }

    private static Rule wildcardRule(Resource resource, AccessLevel access) {
        return new Rule(resource, true, "", access);
    }

    private static Rule haproxyReports(AccessLevel access) {
        return new Rule(Resource.KEY, true, "registry-haproxy/", access);
    }

    private static Rule writeRule(Resource resource, String name) {
        return new Rule(resource, false, name, AccessLevel.WRITE);
    }

    /**
     * Validates the identities and templated policies of a token or role.
     *
     * @throws ApiException if a name is missing or invalid, a node identity has no datacenter, or a template is unknown
     */
    public static void check(AclGrants grants) {
        for (ServiceIdentity identity : grants.serviceIdentities()) {
            requireName("Service identity", "service name", identity.serviceName());
        }
        for (NodeIdentity identity : grants.nodeIdentities()) {
            requireName("Node identity", "node name", identity.nodeName());
            if (identity.datacenter().isEmpty()) {
                throw ApiException.rejected("Node identity is missing the datacenter field on this token");
            }
        }
        for (TemplatedPolicy policy : grants.templatedPolicies()) {
            Template template = Template.of(policy)
                    .orElseThrow(() -> ApiException.rejected(
                            "templated policy: no such template \"" + policy.templateName() + '"'));
            if (template.variable == NameVariable.REQUIRED) {
                requireName("Templated policy", "name", name(policy));
            }
        }
    }

    private static void requireName(String kind, String field, String name) {
        if (name.isEmpty()) {
            throw ApiException.rejected("%s is missing the %s field on this token", kind, field);
        }
        if (!NAME.matcher(name).matches()) {
            throw ApiException.rejected(
                    "%s \"%s\" has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed",
                    kind, name);
        }
    }

    private static String name(TemplatedPolicy policy) {
        var variables = policy.templateVariables();
        return variables == null ? "" : variables.name();
    }

    static String rules(ServiceIdentity identity) {
        return rules(Template.SERVICE, identity.serviceName());
    }

    static String rules(NodeIdentity identity) {
        return rules(Template.NODE, identity.nodeName());
    }

    /** Returns no rules if this version does not know the template. */
    public static String rules(TemplatedPolicy policy) {
        return Template.of(policy)
                .map(template -> rules(template, name(policy)))
                .orElse("");
    }

    /**
     * Renders the rules of a template.
     *
     * @param name the value of the name variable, or empty if it is not set
     */
    private static String rules(Template template, String name) {
        Stream<Rule> rules = switch (template) {
            case SERVICE ->
                Stream.of(
                        writeRule(Resource.SERVICE, name),
                        writeRule(Resource.SERVICE, name + "-sidecar-proxy"),
                        SERVICES,
                        NODES);
            case NODE -> Stream.of(writeRule(Resource.NODE, name), SERVICES);
            case HAPROXY ->
                Stream.concat(
                        Stream.of(NODES, SERVICES, haproxyReports(AccessLevel.WRITE)),
                        name.isEmpty() ? Stream.empty() : Stream.of(writeRule(Resource.SESSION, name)));
            case DNS -> Stream.of(NODES, SERVICES, wildcardRule(Resource.QUERY, AccessLevel.READ));
            case NOTIFICATIONS -> Stream.of(NODES, SERVICES, haproxyReports(AccessLevel.READ));
            case NOMAD_SERVER ->
                Stream.of(
                        wildcardRule(Resource.ACL, AccessLevel.WRITE),
                        wildcardRule(Resource.AGENT, AccessLevel.READ),
                        NODES,
                        wildcardRule(Resource.SERVICE, AccessLevel.WRITE));
            case NOMAD_CLIENT ->
                Stream.of(
                        wildcardRule(Resource.AGENT, AccessLevel.READ),
                        NODES,
                        wildcardRule(Resource.SERVICE, AccessLevel.WRITE),
                        wildcardRule(Resource.KEY, AccessLevel.READ));
        };
        return rules.map(Rule::toString).collect(Collectors.joining("\n"));
    }
}
