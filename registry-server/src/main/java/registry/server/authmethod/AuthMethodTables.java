package registry.server.authmethod;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.AclToken;
import registry.server.state.Deterministic;
import registry.server.state.Keys;
import registry.server.state.StateView;
import registry.server.state.TableDef;

/**
 * The tables of auth methods and binding rules. Each table has a Raft index for blocking queries, which is stored under
 * the table's name.
 */
@Deterministic
public final class AuthMethodTables {
    private static final TableDef.SecondaryIndex<BindingRule> BY_METHOD =
            new TableDef.SecondaryIndex<>(rule -> Keys.fold(rule.authMethod()));

    public static final TableDef<AuthMethod> METHODS = TableDef.of(
                    "acl-auth-methods", AuthMethod.class, row -> Keys.fold(row.name()), List.of())
            .sinceLevel(AclToken.AUTH_METHOD_LEVEL)
            .restoredBy((row, _, into) -> row.withIndexes(row.createIndex(), into.index()), "acl-auth-methods");

    public static final TableDef<BindingRule> RULES = TableDef.of(
                    "acl-binding-rules", BindingRule.class, row -> Keys.fold(row.id()), List.of(BY_METHOD))
            .sinceLevel(AclToken.AUTH_METHOD_LEVEL)
            .restoredBy((row, _, into) -> row.withIndexes(row.createIndex(), into.index()), "acl-binding-rules");

    private AuthMethodTables() {}

    public static @Nullable AuthMethod method(StateView state, String name) {
        return state.get(METHODS, Keys.fold(name));
    }

    static @Nullable BindingRule rule(StateView state, String id) {
        return state.get(RULES, Keys.fold(id));
    }

    static List<BindingRule> rulesOf(StateView state, String method) {
        return List.copyOf(
                state.table(RULES).group(BY_METHOD, Keys.fold(method)).values());
    }
}
