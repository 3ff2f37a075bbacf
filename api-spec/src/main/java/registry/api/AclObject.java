package registry.api;

/** A token, a policy or a role. */
public interface AclObject<R extends AclObject<R>> {
    /** Returns a hash of the content, which changes whenever the content changes. */
    String hash();

    long createIndex();

    long modifyIndex();

    /** Returns a copy with the given hash, create index and modify index. */
    R withHashAndIndexes(String newHash, long created, long modified);
}
