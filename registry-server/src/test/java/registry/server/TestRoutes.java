package registry.server;

import java.util.Objects;
import registry.rpc.RpcRoute;

/** A helper that finds routes by name, so that tests can list routes as strings. */
public final class TestRoutes {
    private TestRoutes() {}

    /** Returns the route with a name such as {@code "PUT /v1/acl/token"}. */
    public static RpcRoute named(String name) {
        return Objects.requireNonNull(ServerRoutes.find(name), name);
    }
}
