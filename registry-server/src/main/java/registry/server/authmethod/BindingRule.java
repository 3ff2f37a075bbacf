package registry.server.authmethod;

import com.fasterxml.jackson.annotation.JsonInclude;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.server.state.Deterministic;

/**
 * A rule that grants an identity, role or policy to the tokens that clients obtain by logging in with an auth method.
 *
 * @param selector a filter expression on the mapped JWT claims, or empty to match every login
 * @param bindType the spelling of a {@link BindType}
 * @param bindName the name of the identity, role or policy, which may contain {@code ${value.NAME}} placeholders
 * @param bindVars the variables of a templated policy, which may contain placeholders
 */
@Deterministic
public record BindingRule(
        String id,
        String description,
        String authMethod,
        String selector,
        String bindType,
        String bindName,
        @JsonInclude(JsonInclude.Include.NON_NULL) AclGrants.@Nullable Variables bindVars,
        long createIndex,
        long modifyIndex) {
    BindingRule withIdAndMethod(String newId, String method) {
        return new BindingRule(
                newId, description, method, selector, bindType, bindName, bindVars, createIndex, modifyIndex);
    }

    BindingRule withIndexes(long created, long modified) {
        return new BindingRule(id, description, authMethod, selector, bindType, bindName, bindVars, created, modified);
    }
}
