package registry.rpc.acl;

/**
 * What a request needs: access to one object.
 *
 * @param access READ, LIST or WRITE
 * @param name the object's; empty for a resource without names
 */
public record Permission(Resource resource, AccessLevel access, String name) {
    public static Permission read(Resource resource, String name) {
        return new Permission(resource, AccessLevel.READ, name);
    }

    public static Permission write(Resource resource, String name) {
        return new Permission(resource, AccessLevel.WRITE, name);
    }

    /** As errors show it: {@code 'key:write' on "app/x"}. */
    @Override
    public String toString() {
        String right = "'" + resource + ":" + access + "'";
        return name.isEmpty() ? right : right + " on \"" + name + '"';
    }
}
