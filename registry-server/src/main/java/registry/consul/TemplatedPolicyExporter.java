package registry.consul;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import registry.api.AclGrants;
import registry.api.AclGrants.Link;
import registry.api.AclGrants.TemplatedPolicy;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.server.acl.AclTables;
import registry.server.acl.PolicyTemplates;
import registry.server.acl.StoredToken;
import registry.server.authmethod.AuthMethodTables;
import registry.server.authmethod.BindingRule;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * The part of {@link ExportAdapter} that replaces templated policies with ordinary ones. The ID of such a policy
 * depends only on its content, so the exports of federated datacenters agree.
 */
record TemplatedPolicyExporter(Tx tx, Consumer<String> warnings) {
    private static final List<String> CONSUL_BIND_TYPES = List.of("service", "node", "role");

    static void adapt(Tx tx, Consumer<String> warnings) {
        var exporter = new TemplatedPolicyExporter(tx, warnings);
        State state = tx.before();
        boolean isSecondary = AclTables.tokens(state).stream().anyMatch(token -> AclTables.isReplicated(state, token));
        for (StoredToken row : state.table(AclTables.TOKENS).rows().values()) {
            if (!row.token().grants().templatedPolicies().isEmpty()) {
                exporter.adaptToken(row, isSecondary);
            }
        }
        for (AclRole role : state.table(AclTables.ROLES).rows().values()) {
            if (!role.grants().templatedPolicies().isEmpty()) {
                AclTables.put(
                        tx,
                        AclTables.ROLES,
                        role.with(role.id(), exporter.expand(role.grants(), "role " + role.name())));
            }
        }
        state.table(AuthMethodTables.RULES).rows().values().forEach(exporter::adaptRule);
    }

    private void adaptToken(StoredToken row, boolean isSecondary) {
        AclToken token = row.token();
        AclGrants grants = expand(token.grants(), "token " + token.accessorId());
        AclTables.put(tx, token.with(t -> t.grants = grants), row.deadline());
        if (isSecondary && token.local()) {
            warnings.accept(("the local token %s may lose its templated policies: Consul's replication deletes "
                            + "the policies that replace them, unless the primary datacenter has the same; "
                            + "link the token to a policy of the primary")
                    .formatted(token.accessorId()));
        }
    }

    private AclGrants expand(AclGrants grants, String owner) {
        Stream<Link> generated = grants.templatedPolicies().stream().flatMap(template -> {
            String rules = PolicyTemplates.rules(template);
            if (rules.isEmpty()) {
                warnings.accept("omitted the templated policy %s of %s: the template is unknown"
                        .formatted(template.templateName(), owner));
                return Stream.empty();
            }
            return Stream.of(new Link(putPolicy(template, rules), ""));
        });
        return new AclGrants(
                Stream.concat(grants.policies().stream(), generated).distinct().toList(),
                grants.serviceIdentities(),
                grants.nodeIdentities(),
                List.of());
    }

    /** Stores the policy of a template unless it exists, and returns its ID. */
    private String putPolicy(TemplatedPolicy template, String rules) {
        // The policy of an earlier export may have been imported again and then edited.
        for (int attempt = 0; ; attempt++) {
            String content = String.join("\0", template.templateName(), rules, template.datacenters() + "" + attempt);
            String id = UUID.nameUUIDFromBytes(content.getBytes(StandardCharsets.UTF_8))
                    .toString();
            AclPolicy existing = tx.get(AclTables.POLICIES, id);
            if (existing == null) {
                String name = template.templateName().replace("builtin/", "templated-") + "-" + id;
                String description = "Exported from the templated policy " + template.templateName();
                AclTables.put(
                        tx,
                        AclTables.POLICIES,
                        new AclPolicy(id, name, description, rules, template.datacenters(), "", 0, 0));
                return id;
            }
            if (existing.rules().equals(rules) && existing.datacenters().equals(template.datacenters())) {
                return id;
            }
        }
    }

    /** Replaces a rule's template with the equivalent identity, if there is one. */
    private void adaptRule(BindingRule rule) {
        AclGrants.Variables variables = rule.bindVars();
        if (variables != null && List.of("builtin/service", "builtin/node").contains(rule.bindName())) {
            tx.put(
                    AuthMethodTables.RULES,
                    new BindingRule(
                            rule.id(),
                            rule.description(),
                            rule.authMethod(),
                            rule.selector(),
                            rule.bindName().replace("builtin/", ""),
                            variables.name(),
                            null,
                            rule.createIndex(),
                            rule.modifyIndex()));
        } else if (!CONSUL_BIND_TYPES.contains(rule.bindType())) {
            warnings.accept(("logins that match the binding rule %s of auth method %s may fail: "
                            + "Consul 1.9.8 has no BindType \"%s\"; bind a role instead")
                    .formatted(rule.id(), rule.authMethod(), rule.bindType()));
        }
    }
}
