package registry.server.authmethod;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclGrants.Link;
import registry.api.AclGrants.NodeIdentity;
import registry.api.AclGrants.ServiceIdentity;
import registry.api.AclGrants.TemplatedPolicy;
import registry.api.ApiException;
import registry.common.filter.Filter;
import registry.server.acl.AclObjects;
import registry.server.acl.AclTables;
import registry.server.acl.PolicyTemplates;
import registry.server.state.StateView;
import registry.server.state.TableDef;

/**
 * The permissions that binding rules grant to one login.
 *
 * <p>Claims are never parsed as selectors or placeholders. A claim is inserted into a name only if it consists of ASCII
 * letters, digits, hyphens and underscores, so it cannot alter the ACL rules that are generated from that name.
 */
final class Bindings {

    private static final Pattern PLACEHOLDER = Pattern.compile("\\$\\{\\s*value\\.([^}\\s]+)\\s*}");
    private static final Pattern SAFE_CLAIM = Pattern.compile("[A-Za-z0-9_-]{1,256}");
    private static final Pattern LINK_NAME = Pattern.compile("[A-Za-z0-9_/-]{1,256}");

    private final StateView state;
    private final String datacenter;
    private final Set<Link> roles = new LinkedHashSet<>();
    private final Set<Link> policies = new LinkedHashSet<>();
    private final Set<ServiceIdentity> services = new LinkedHashSet<>();
    private final Set<NodeIdentity> nodes = new LinkedHashSet<>();
    private final Set<TemplatedPolicy> templates = new LinkedHashSet<>();

    private Bindings(StateView state, String datacenter) {
        this.state = state;
        this.datacenter = datacenter;
    }

    /**
     * Evaluates the binding rules of an auth method and returns the permissions that they grant to {@code identity}.
     *
     * @throws ApiException of kind {@code FORBIDDEN} if the rules grant nothing or a claim yields an invalid name
     */
    static Bindings evaluate(StateView state, String datacenter, String method, Identity identity) {
        var bindings = new Bindings(state, datacenter);
        for (BindingRule rule : AuthMethodTables.rulesOf(state, method)) {
            if (Filter.of(rule.selector(), Identity.class).test(identity)) {
                bindings.add(rule, identity.values());
            }
        }
        if (bindings.roles.isEmpty() && bindings.grants().equals(AclGrants.NONE)) {
            throw Denials.of("no binding rule grants permissions to this JWT");
        }
        try {
            PolicyTemplates.check(bindings.grants());
        } catch (ApiException e) {
            throw Denials.of(e.text());
        }
        return bindings;
    }

    /**
     * Throws an {@link ApiException} if a binding rule is malformed or has a placeholder that the auth method's
     * {@code ClaimMappings} do not define.
     */
    static void validate(StateView state, String datacenter, BindingRule rule, JwtConfig config) {
        try {
            BindType type = BindType.of(rule)
                    .orElseThrow(() -> ApiException.rejected(
                            "BindType is \"%s\", but must be one of %s", rule.bindType(), List.of(BindType.values())));
            if (rule.bindVars() != null && type != BindType.TEMPLATED_POLICY) {
                throw ApiException.rejected("BindVars requires the BindType \"templated-policy\"");
            }
            var _ = Filter.of(rule.selector(), Identity.class);
            Map<String, String> samples = new HashMap<>();
            config.claimMappings().values().forEach(target -> samples.put(target, "sample"));
            String name = interpolate(rule.bindName(), samples);
            if (name == null || interpolate(variable(rule), samples) == null) {
                throw ApiException.rejected(
                        "%s \"%s\" uses a ${value.NAME} placeholder that is not defined in the "
                                + "auth method's ClaimMappings",
                        name == null ? "BindName" : "BindVars", name == null ? rule.bindName() : variable(rule));
            }
            if (!LINK_NAME.matcher(name).matches()) {
                throw ApiException.rejected(
                        "invalid BindName \"%s\": expected 1 to 256 characters, using only "
                                + "letters, digits, '-', '_', '/' and ${value.NAME} placeholders",
                        rule.bindName());
            }
            var trial = new Bindings(state, datacenter);
            trial.add(rule, samples);
            PolicyTemplates.check(trial.grants());
        } catch (ApiException e) {
            throw new ApiException(e.kind(), "Invalid Binding Rule: " + e.text(), e);
        }
    }

    List<Link> roles() {
        return List.copyOf(roles);
    }

    AclGrants grants() {
        return new AclGrants(List.copyOf(policies), List.copyOf(services), List.copyOf(nodes), List.copyOf(templates));
    }

    /** Applies a rule, unless it refers to a missing claim, role or policy. */
    private void add(BindingRule rule, Map<String, String> values) {
        String name = interpolate(rule.bindName(), values);
        String variable = interpolate(variable(rule), values);
        if (name == null || variable == null) {
            return;
        }
        BindType type = BindType.of(rule)
                .orElseThrow(() -> Denials.of("binding rule " + rule.id() + " has an unsupported BindType"));
        switch (type) {
            case SERVICE -> services.add(new ServiceIdentity(name, List.of()));
            case NODE -> nodes.add(new NodeIdentity(name, datacenter));
            case ROLE -> roles.addAll(linksTo(AclObjects.ROLE, name));
            case POLICY -> {
                List<Link> links = linksTo(AclObjects.POLICY, name);
                // Never grant the global-management policy if its name came from a placeholder. Otherwise a claim value
                // alone could select that policy. The rule must spell out the name.
                if (!name.equals(rule.bindName())) {
                    links.removeIf(link -> link.id().equals(AclTables.MANAGEMENT));
                }
                policies.addAll(links);
            }
            case TEMPLATED_POLICY -> {
                var variables = variable.isEmpty() ? null : new AclGrants.Variables(variable);
                templates.add(new TemplatedPolicy(name, variables, List.of()));
            }
        }
    }

    private <R> List<Link> linksTo(AclObjects.Kind<R> kind, String name) {
        TableDef<R> table = kind.table();
        List<Link> links = new ArrayList<>();
        for (String id : state.table(table)
                .group(table.secondaryIndexes().getFirst(), kind.storedName(state, name))
                .keySet()) {
            links.add(new Link(id, ""));
        }
        return links;
    }

    private static String variable(BindingRule rule) {
        return rule.bindVars() == null ? "" : rule.bindVars().name();
    }

    /**
     * Replaces each placeholder with the lowercase value of its claim, as Consul does. Returns null if a claim is
     * missing.
     */
    private static @Nullable String interpolate(String template, Map<String, String> values) {
        var result = new StringBuilder();
        var placeholder = PLACEHOLDER.matcher(template);
        while (placeholder.find()) {
            String value = values.get(placeholder.group(1));
            if (value == null) {
                return null;
            }
            if (!SAFE_CLAIM.matcher(value).matches()) {
                throw Denials.of("the JWT claim for ${value."
                        + placeholder.group(1)
                        + "} is not a valid name: it must consist of 1 to 256 letters, digits, hyphens or underscores");
            }
            placeholder.appendReplacement(result, value.toLowerCase(Locale.ROOT));
        }
        return placeholder.appendTail(result).toString();
    }
}
