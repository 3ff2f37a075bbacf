package registry.server.authmethod;

import static registry.api.AclToken.AUTH_METHOD_LEVEL;

import java.util.List;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.state.ResultType;

/** JWT auth methods, binding rules, login and logout. */
public final class AuthMethodFeature implements Feature {
    private static final ResultType<AuthMethod> METHOD = new ResultType.AsJson<>("AuthMethod", AuthMethod.class);
    private static final ResultType<BindingRule> RULE = new ResultType.AsJson<>("BindingRule", BindingRule.class);

    @Override
    public int featureLevel() {
        return AUTH_METHOD_LEVEL;
    }

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(
                TableSpec.hidden(AuthMethodTables.METHODS, MemoryAccounting.untilFull()),
                TableSpec.hidden(AuthMethodTables.RULES, MemoryAccounting.untilFull()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(
                CommandType.of(70, AuthMethodOp.PutMethod.class, METHOD).sinceLevel(AUTH_METHOD_LEVEL),
                CommandType.of(71, AuthMethodOp.PutRule.class, RULE).sinceLevel(AUTH_METHOD_LEVEL),
                CommandType.of(72, AuthMethodOp.Login.class, ResultType.STRING).sinceLevel(AUTH_METHOD_LEVEL),
                CommandType.of(73, AuthMethodOp.DeleteRule.class, ResultType.BOOLEAN)
                        .sinceLevel(AUTH_METHOD_LEVEL),
                CommandType.of(74, AuthMethodOp.DeleteMethod.class, ResultType.BOOLEAN)
                        .sinceLevel(AUTH_METHOD_LEVEL));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(AuthMethodEndpoint.ROUTES, AuthMethodEndpoint::new));
    }

    @Override
    public void start(ServerContext server) {
        if (server.config().acl().enabled()) {
            JwtVerifiers.of(server).start();
        }
    }

    @Override
    public void stop(ServerContext server) {
        JwtVerifiers.of(server).close();
    }
}
