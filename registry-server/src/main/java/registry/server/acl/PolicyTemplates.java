package registry.server.acl;

import java.util.List;
import java.util.Map;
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

    private static final String SERVICE = "builtin/service";
    private static final String NODE = "builtin/node";

    /**
     * The template for registry-haproxy. Its variable is any node name. Without one, the template grants no session, so
     * that a policy can grant them for a prefix of node names instead.
     */
    private static final String HAPROXY = "builtin/registry-haproxy";

    /** The pattern for the name in a service identity, a node identity or a templated policy. */
    private static final Pattern NAME = Pattern.compile("[a-z0-9]([a-z0-9\\-_]{0,254}[a-z0-9])?");

    private static final Map<String, List<Rule>> FIXED_TEMPLATES = Map.of(
            "builtin/dns",
            List.of(NODES, SERVICES, wildcardRule(Resource.QUERY, AccessLevel.READ)),
            "builtin/notifications",
            List.of(NODES, SERVICES, haproxyReports(AccessLevel.READ)),
            "builtin/nomad-server",
            List.of(
                    wildcardRule(Resource.ACL, AccessLevel.WRITE),
                    wildcardRule(Resource.AGENT, AccessLevel.READ),
                    NODES,
                    wildcardRule(Resource.SERVICE, AccessLevel.WRITE)),
            "builtin/nomad-client",
            List.of(
                    wildcardRule(Resource.AGENT, AccessLevel.READ),
                    NODES,
                    wildcardRule(Resource.SERVICE, AccessLevel.WRITE),
                    wildcardRule(Resource.KEY, AccessLevel.READ)));

    private PolicyTemplates() {}

    public static SortedMap<String, AclPolicyTemplate> all() {
        var all = new TreeMap<String, AclPolicyTemplate>();
        FIXED_TEMPLATES.keySet().forEach(name -> all.put(name, template(name, "", "")));
        String schema = "{\"type\":\"object\",\"properties\":{\"name\":{\"type\":\"string\"}},\"required\":[%s]}";
        for (String name : List.of(SERVICE, NODE, HAPROXY)) {
            String required = name.equals(HAPROXY) ? "" : "\"name\"";
            all.put(name, template(name, schema.formatted(required), "{{.Name}}"));
        }
        return all;
    }

    private static AclPolicyTemplate template(String name, String schema, String variable) {
        String purpose = switch (name) {
            case SERVICE -> "register a service and discover others";
            case NODE -> "register a node";
            case "builtin/dns" -> "answer DNS queries";
            case HAPROXY -> "run registry-haproxy with the agent on the named node";
            case "builtin/notifications" -> "read the health summary";
            case "builtin/nomad-server" -> "run a Nomad server";
            default -> "run a Nomad client";
        };
        return new AclPolicyTemplate(name, schema, rules(name, variable), "Grants the permissions to " + purpose + ".");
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
                        .filter(policy -> policy.templateName().equals(SERVICE))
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
            String template = policy.templateName();
            if (template.equals(SERVICE) || template.equals(NODE)) {
                requireName("Templated policy", "name", name(policy));
            } else if (!template.equals(HAPROXY) && !FIXED_TEMPLATES.containsKey(template)) {
                throw ApiException.rejected("templated policy: no such template \"" + template + '"');
            }
        }
    }

    private static void requireName(String kind, String field, String name) {
        if (name.isEmpty()) {
            throw ApiException.rejected("%s is missing the %s field on this token", kind, field);
        }
        if (!NAME.matcher(name).matches()) {
            throw ApiException.rejected(
                    "%s \"%s\" has an invalid name. Only alphanumeric characters, '-' and '_' are allowed", kind, name);
        }
    }

    private static String name(TemplatedPolicy policy) {
        var variables = policy.templateVariables();
        return variables == null ? "" : variables.name();
    }

    static String rules(ServiceIdentity identity) {
        return rules(SERVICE, identity.serviceName());
    }

    static String rules(NodeIdentity identity) {
        return rules(NODE, identity.nodeName());
    }

    static String rules(TemplatedPolicy policy) {
        return rules(policy.templateName(), name(policy));
    }

    /**
     * Renders the rules of a template.
     *
     * @param template the name of an existing template
     * @param name the value of the name variable, or empty if the template has none
     */
    private static String rules(String template, String name) {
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
            default -> FIXED_TEMPLATES.getOrDefault(template, List.of()).stream();
        };
        return rules.map(Rule::toString).collect(Collectors.joining("\n"));
    }
}
