package registry.server.acl.policy;

/**
 * What a request needs: access to one object.
 *
 * @param access READ, LIST or WRITE
 * @param name the object's; empty for a resource without names
 */
public record Right(Resource resource, Access access, String name) {
    public static Right read(Resource resource, String name) {
        return new Right(resource, Access.READ, name);
    }

    public static Right write(Resource resource, String name) {
        return new Right(resource, Access.WRITE, name);
    }

    /** As errors show it: {@code 'key:write' on "app/x"}. */
    @Override
    public String toString() {
        String right = "'" + resource + ":" + access + "'";
        return name.isEmpty() ? right : right + " on \"" + name + '"';
    }
}
