package registry.consul;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.PreparedQuery;
import registry.common.acl.PolicyParser;
import registry.server.acl.AclTables;
import registry.server.acl.PolicyTemplates;
import registry.server.authmethod.AuthMethodTables;
import registry.server.authmethod.BindingRule;
import registry.server.catalog.CatalogTable;
import registry.server.preparedquery.QueryTable;
import registry.server.state.State;

/** Finds the imported objects that work differently than they did in Consul. */
final class ImportWarnings {
    private final State state;
    private final Set<String> templates = PolicyTemplates.all().keySet();
    private final List<String> warnings = new ArrayList<>();

    private ImportWarnings(State state) {
        this.state = state;
    }

    /** Returns a message for each such object. */
    static List<String> of(State state) {
        var found = new ImportWarnings(state);
        state.table(AclTables.POLICIES).rows().values().stream()
                .flatMap(policy -> PolicyParser.findError(policy).stream())
                .sorted()
                .forEach(error -> found.warn("tokens are denied until their policy is updated: %s", error));
        for (AclToken token : AclTables.tokens(state)) {
            found.checkGrants(token.grants(), "token " + token.accessorId());
        }
        for (AclRole role : state.table(AclTables.ROLES).rows().values()) {
            found.checkGrants(role.grants(), "role " + role.name());
        }
        state.table(AuthMethodTables.RULES).rows().values().forEach(found::checkRule);
        state.table(QueryTable.QUERIES).rows().values().forEach(found::checkQuery);
        state.table(CatalogTable.CHECKS).rows().values().forEach(found::checkCheck);
        return List.copyOf(found.warnings);
    }

    private void warn(String format, Object... values) {
        warnings.add(format.formatted(values));
    }

    private void checkGrants(AclGrants grants, String owner) {
        for (AclGrants.TemplatedPolicy policy : grants.templatedPolicies()) {
            if (!templates.contains(policy.templateName())) {
                warn("%s gets no permissions from the unsupported template %s", owner, policy.templateName());
            }
        }
        AclPolicy readOnly = state.get(AclTables.POLICIES, AclTables.READ_ONLY.id());
        if (readOnly != null
                && readOnly.rules().contains("keyring")
                && grants.policies().stream().anyMatch(link -> link.id().equals(readOnly.id()))) {
            warn("%s cannot read the gossip keys through the policy %s", owner, readOnly.name());
        }
    }

    private void checkRule(BindingRule rule) {
        if (rule.bindType().equals("templated-policy")
                && !rule.bindName().contains("${")
                && !templates.contains(rule.bindName())) {
            warn(
                    "logins that match the binding rule %s fail, because its template %s is not supported",
                    rule.id(), rule.bindName());
        }
    }

    private void checkQuery(PreparedQuery query) {
        if (query.service().connect()) {
            warn(
                    "prepared query \"%s\" (%s) returns no instances, because it needs the service mesh",
                    query.name(), query.id());
        }
        if (query.isTemplate()) {
            try {
                var _ = QueryTable.resolve(state, query.name());
            } catch (ApiException e) {
                warn("prepared query \"%s\" (%s) fails until it is updated: %s", query.name(), query.id(), e.text());
            }
        }
    }

    private void checkCheck(HealthCheck check) {
        if (check.definition().sessionName() != null) {
            warn(
                    "check %s on node %s stays %s, because session checks are not supported",
                    check.checkId(), check.node(), check.status());
        }
    }
}
