package registry.common.acl;

/**
 * A permission that a request requires, such as write access to one key.
 *
 * @param access {@code READ}, {@code LIST} or {@code WRITE}
 * @param name the name of the object, such as a key or a service name. It is empty for resource types that have no
 *     names, such as {@code operator}.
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
