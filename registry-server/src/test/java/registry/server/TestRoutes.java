package registry.server;

import java.util.Objects;
import registry.rpc.RpcRoute;

/** Looks up routes for table-driven tests, which list them by name. */
public final class TestRoutes {
    private TestRoutes() {}

    /** Returns the route with a name such as {@code "PUT /v1/acl/token"}. */
    public static RpcRoute named(String name) {
        return Objects.requireNonNull(ServerRoutes.find(name), name);
    }
}
