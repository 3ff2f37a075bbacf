package registry.server.authmethod;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.SortedMap;
import java.util.UUID;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.compat.RequestBodyDecoder;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.acl.AclFeature;
import registry.server.acl.AclObjects;
import registry.server.acl.AclOp;
import registry.server.acl.AclReplicator;
import registry.server.acl.AclTables;
import registry.server.acl.StateTokenResolver;
import registry.server.dedup.DedupTable;
import registry.server.feature.ServerContext;
import registry.server.state.State;

/**
 * Exchanges JWTs for ACL tokens, and deletes these tokens on logout. Runs on the leader. Any client can attempt a login
 * without an ACL token, so logins are checked before they are proposed. This keeps rejected logins out of the Raft log.
 * Thread-safe.
 */
final class LoginHandler {
    static final int MAX_REQUEST_BYTES = 32 << 10;
    static final int MAX_META_BYTES = 1 << 10;

    record LoginRequest(String authMethod, String bearerToken, SortedMap<String, String> meta) {}

    private final ServerContext server;
    private final JwtVerifiers verifiers;

    LoginHandler(ServerContext server) {
        this.server = server;
        this.verifiers = JwtVerifiers.of(server);
    }

    ApiResponse login(State state, ServerRequest request) throws InterruptedException {
        if (request.body().length > MAX_REQUEST_BYTES) {
            throw new ApiException(
                    ApiException.Kind.TOO_LARGE,
                    "login request is too large (%d > %d bytes)".formatted(request.body().length, MAX_REQUEST_BYTES));
        }
        LoginRequest login = RequestBodyDecoder.read(request.body(), body -> body.record(LoginRequest.class));
        String description = description(login.meta());
        AuthMethod method = AuthMethodTables.method(state, login.authMethod());
        if (method == null) {
            throw new ApiException(
                    ApiException.Kind.FORBIDDEN,
                    ErrorTexts.ACL_NOT_FOUND + ": auth method \"" + login.authMethod() + "\" not found");
        }
        AuthMethodEndpoint.requireLocalityAllowed(server, method);
        JwtVerifier.Verified jwt =
                verifiers.get(method).verify(login.bearerToken().strip());

        // Read the state again, because fetching keys can take seconds and the binding rules may
        // have changed in the meantime.
        State current = server.store().current();
        AuthMethodOp.Login op = command(current, method, jwt, description);
        // Skip the token limit check when retrying a login that was already applied. The token from the first attempt
        // may have brought the count up to the limit, but the retry must still receive the stored result.
        if (WriteContext.unloggedRetry()
                .flatMap(id -> DedupTable.outcome(current, id))
                .isEmpty()) {
            op.requireAllowed(current);
        }
        String token = server.requestProposer().propose(op);
        return ApiResponse.json(request, AclObjects.resultToResponseJson(token));
    }

    ApiResponse logout(State state, ServerRequest request) throws InterruptedException {
        AclToken token = StateTokenResolver.authenticate(
                state, request.token(), server.clock().now());
        if (token == null) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, ErrorTexts.ACL_NOT_FOUND);
        }
        if (token.authMethod().isEmpty()) {
            throw Denials.of("the token was not created by a login");
        }
        AclReplicator replicator = AclFeature.replicator(server);
        if (replicator != null && AclTables.isReplicated(state, token)) {
            return replicator.forwardToPrimary(request);
        }
        var delete = new AclOp.DeleteTokens(List.of(AclTables.key(token)));
        return ApiResponse.json(request, server.requestProposer().propose(delete));
    }

    private AuthMethodOp.Login command(State state, AuthMethod method, JwtVerifier.Verified jwt, String description) {
        Identity identity = Identity.of(method.config(), jwt.claims());
        Bindings bindings = Bindings.evaluate(state, server.config().datacenter(), method.name(), identity);
        Instant now = server.clock().now();
        Duration ttl = Objects.requireNonNullElse(method.maxTokenTtl(), Duration.ZERO);
        var token = AclToken.of(t -> {
            t.accessorId = accessorId(jwt.digest());
            t.secretId = UUID.randomUUID().toString();
            t.description = description;
            t.roles = bindings.roles();
            t.grants = bindings.grants();
            t.local = !method.createsGlobalTokens();
            t.authMethod = method.name();
            t.expirationTime = ttl.isZero() ? "" : now.plus(ttl).toString();
            t.createTime = now.toString();
        });
        return new AuthMethodOp.Login(token, ttl.toMillis(), method.modifyIndex());
    }

    /**
     * Returns a UUID whose first two groups come from the JWT's digest and whose other groups are random.
     * {@link AuthMethodOp.Login} uses this prefix to count the tokens that were created with the same JWT.
     */
    private static String accessorId(String jwtDigest) {
        String prefix = jwtDigest.substring(0, 8) + "-" + jwtDigest.substring(8, 12);
        return prefix + UUID.randomUUID().toString().substring(AuthMethodOp.Login.JWT_PREFIX_LENGTH);
    }

    /**
     * Returns the description of a login token in Consul's format, which includes the login's {@code Meta} as JSON.
     * Rejects the request if that JSON is too long.
     */
    private static String description(SortedMap<String, String> meta) {
        byte[] json = Json.write(meta);
        if (json.length > MAX_META_BYTES) {
            throw ApiException.badRequest("Invalid Meta: too long (%d > %d bytes)", json.length, MAX_META_BYTES);
        }
        return "token created via login" + (meta.isEmpty() ? "" : ": " + new String(json, UTF_8));
    }
}
