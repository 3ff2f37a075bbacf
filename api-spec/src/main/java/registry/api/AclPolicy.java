package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;

/**
 * A named set of ACL rules.
 *
 * @param rules the source text of the rules, in HCL or JSON
 * @param datacenters the datacenters in which the policy applies, or an empty list for all
 */
public record AclPolicy(
        String id,
        String name,
        String description,
        String rules,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> datacenters,
        String hash,
        long createIndex,
        long modifyIndex)
        implements AclObject<AclPolicy> {
    /** Returns a policy that applies in all datacenters and has no hash or indexes yet. */
    public static AclPolicy of(String id, String name, String description, String rules) {
        return new AclPolicy(id, name, description, rules, List.of(), "", 0, 0);
    }

    public AclPolicy withId(String newId) {
        return new AclPolicy(newId, name, description, rules, datacenters, hash, createIndex, modifyIndex);
    }

    @Override
    public AclPolicy withHashAndIndexes(String newHash, long created, long modified) {
        return new AclPolicy(id, name, description, rules, datacenters, newHash, created, modified);
    }
}
