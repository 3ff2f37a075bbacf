package registry.api;

import com.fasterxml.jackson.annotation.JsonUnwrapped;

/** A named set of permissions that many tokens can share. */
public record AclRole(
        String id,
        String name,
        String description,
        @JsonUnwrapped AclGrants grants,
        String hash,
        long createIndex,
        long modifyIndex)
        implements AclObject<AclRole> {
    /** Returns a copy with the given ID and permissions. */
    public AclRole with(String newId, AclGrants newGrants) {
        return new AclRole(newId, name, description, newGrants, hash, createIndex, modifyIndex);
    }

    @Override
    public AclRole withHashAndIndexes(String newHash, long created, long modified) {
        return new AclRole(id, name, description, grants, newHash, created, modified);
    }
}
