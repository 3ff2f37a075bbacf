package registry.consul;

import static registry.server.authmethod.AuthMethodTables.METHODS;
import static registry.server.authmethod.AuthMethodTables.RULES;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import registry.api.ApiException;
import registry.api.compat.RequestBodyDecoder;
import registry.api.json.Json;
import registry.server.authmethod.AuthMethod;
import registry.server.authmethod.AuthMethodOp;
import registry.server.authmethod.AuthMethodTables;
import registry.server.authmethod.AuthMethodValidator;
import registry.server.authmethod.BindingRule;
import registry.server.state.Keys;
import registry.server.state.Op;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Converts the auth methods and binding rules in Consul's snapshots and Raft log to state store operations. If the
 * registry's API would reject an auth method, the method and its binding rules are skipped. The tokens that a skipped
 * method issued are still imported, so that running workloads keep their access.
 */
final class AuthMethodImporter {
    private AuthMethodImporter() {}

    static Op<?> methods(Iterable<JsonNode> rows, Map<String, Integer> skipped) {
        var ops = new ArrayList<Op<?>>();
        for (JsonNode value : rows) {
            ObjectNode row = ConsulStructMapper.record(value, ObjectNode.class);
            String key = Keys.fold(row.path("Name").asString(""));
            try {
                AuthMethod method = decode(row);
                AuthMethodValidator.validate(method);
                ops.add(tx -> {
                    tx.put(METHODS, method);
                    tx.bumpIndex(METHODS.name());
                    return true;
                });
            } catch (ApiException e) {
                ImportReport.count(skipped, "ACL auth methods of an unsupported type or configuration");
                // This version of the method is skipped, so delete any older version that was
                // imported. The older version may trust an issuer that has since been removed.
                ops.add(tx -> {
                    tx.delete(METHODS, key);
                    return true;
                });
            }
        }
        return AclImporter.all(ops);
    }

    /**
     * Decodes an auth method with the decoder for API requests, which ignores the case of field names. Consul stores
     * {@code Config} as the client sent it. The default mapper would silently drop a restriction that is capitalized
     * differently, such as {@code boundissuer}.
     */
    private static AuthMethod decode(ObjectNode row) {
        return RequestBodyDecoder.read(Json.write(row), body -> {
            AuthMethod method = body.record(AuthMethod.class);
            body.ignoreRest();
            return method;
        });
    }

    static Op<?> rules(Iterable<JsonNode> rows) {
        var ops = new ArrayList<Op<?>>();
        for (JsonNode row : rows) {
            BindingRule rule = ConsulStructMapper.record(row, BindingRule.class);
            ops.add(tx -> {
                tx.put(RULES, rule);
                tx.bumpIndex(RULES.name());
                return true;
            });
        }
        return AclImporter.all(ops);
    }

    /**
     * Returns an operation that deletes every binding rule whose auth method does not exist, for example because the
     * method was skipped. Apply it after all auth methods and binding rules have been imported.
     */
    static Op<?> deleteOrphanedRules() {
        return tx -> {
            for (BindingRule rule : List.copyOf(tx.table(RULES).rows().values())) {
                if (AuthMethodTables.method(tx, rule.authMethod()) == null) {
                    new AuthMethodOp.DeleteRule(rule.id()).apply(tx);
                }
            }
            return true;
        };
    }
}
