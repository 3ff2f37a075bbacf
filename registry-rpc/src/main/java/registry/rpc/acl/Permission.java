package registry.rpc.acl;

/**
 * The access to one object that a request requires.
 *
 * @param access {@code READ}, {@code LIST} or {@code WRITE}
 * @param name the object's name, or an empty string for a resource without names
 */
public record Permission(Resource resource, AccessLevel access, String name) {
    public static Permission read(Resource resource, String name) {
        return new Permission(resource, AccessLevel.READ, name);
    }

    public static Permission write(Resource resource, String name) {
        return new Permission(resource, AccessLevel.WRITE, name);
    }

    /** Returns the form that is used in error messages, such as {@code 'key:write' on "app/x"}. */
    @Override
    public String toString() {
        String label = "'" + resource + ":" + access + "'";
        return name.isEmpty() ? label : label + " on \"" + name + '"';
    }
}
