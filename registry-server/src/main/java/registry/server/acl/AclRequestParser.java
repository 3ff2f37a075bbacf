package registry.server.acl;

import static java.util.Objects.requireNonNullElse;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.compat.RequestBodyDecoder;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.ResolvedToken;
import registry.common.acl.Rule;
import registry.common.os.TextFiles;
import registry.common.task.Clock;
import registry.rpc.ServerRequest;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The parser of requests that create, update or delete tokens, policies and roles. Parsing has two steps, so that the
 * endpoint can check permissions in between. First, a parser method decodes the request and returns a supplier. Second,
 * the supplier validates the request and builds the command. The validation rules follow Consul 1.9.8.
 */
public final class AclRequestParser {
    private static final String RESERVED_ID_PREFIX = "00000000-0000-0000-0000-0000000000";
    private static final Duration MIN_TOKEN_TTL = Duration.ofMinutes(1);
    private static final Duration MAX_TOKEN_TTL = Duration.ofHours(24);
    private static final Map<String, String> BUILTIN =
            Map.of(AclTables.MANAGEMENT, "global-management", AclTables.READ_ONLY.id(), AclTables.READ_ONLY.name());

    private static final Pattern POLICY_NAME = Pattern.compile("(?=.{1,128}$)[A-Za-z0-9\\-_]+/?[A-Za-z0-9\\-_]*");
    private static final Pattern ROLE_NAME = Pattern.compile("[A-Za-z0-9\\-_]{1,256}");

    private final Clock clock;

    public AclRequestParser(Clock clock) {
        this.clock = clock;
    }

    private static <T> T body(ServerRequest request, String kind, Function<RequestBodyDecoder, T> reader) {
        try {
            return RequestBodyDecoder.readOptional(request.body(), reader);
        } catch (ApiException e) {
            throw RequestBodyDecoder.withErrorPrefix("Bad request: " + kind + " decoding failed: ", e);
        }
    }

    /** Rejects the request if its body contains an ID that differs from the ID in the path. */
    private static void requireMatchingId(ServerRequest request, String bodyId, String kind) {
        if (!bodyId.isEmpty() && !bodyId.equalsIgnoreCase(request.name())) {
            throw ApiException.badRequest(
                    request.name().isEmpty()
                            ? "Bad request: Cannot specify the ID when creating a new " + kind.toLowerCase(Locale.ROOT)
                            : "Bad request: " + kind + " ID in URL and payload do not match");
        }
    }

    /** Returns a new token with the global-management policy. */
    private AclToken newManagementToken(String secret, String description) {
        var all = new AclGrants.Link(AclTables.MANAGEMENT, "");
        var grants = new AclGrants(List.of(all), List.of(), List.of(), List.of());
        String now = clock.now().toString();
        return AclTables.newToken(UUID.randomUUID().toString(), secret, description, grants, now);
    }

    /**
     * Returns the command that creates the global-management policy, the anonymous token and the initial management
     * token.
     *
     * @param secret the secret of the initial management token, or empty if none is configured
     */
    public AclOp<?> initialize(String secret) {
        return new AclOp.Initialize(
                clock.now().toString(),
                secret.isEmpty() ? null : newManagementToken(secret, "Initial Management Token"));
    }

    /**
     * Returns the command that bootstraps ACLs by creating a management token.
     *
     * @param resetFile the file that an operator can create on the leader to allow another bootstrap
     */
    AclOp.Bootstrap bootstrap(ServerRequest request, Path resetFile) {
        String requestedSecret = body(request, "Bootstrap", body -> body.text("BootstrapSecret"));
        String secret = newId(requestedSecret, "SecretID");
        try {
            return new AclOp.Bootstrap(
                    newManagementToken(secret, "Bootstrap Token (Global Management)"),
                    Files.exists(resetFile)
                            ? Long.parseLong(TextFiles.read(resetFile).strip())
                            : 0);
        } catch (IOException | NumberFormatException e) {
            throw ApiException.rejected(
                    "Failed to read the reset index from %s: %s. The file must be readable and contain only the index.",
                    resetFile, e);
        }
    }

    /**
     * The decoded body of a token request.
     *
     * @param lifetime the {@code ExpirationTTL}, or zero if it is absent
     */
    private record TokenRequest(AclToken token, Duration lifetime, String authMethod) {}

    private static TokenRequest token(ServerRequest request) {
        return body(request, "Token", body -> {
            Duration lifetime = body.optional("ExpirationTTL", Duration.class);
            if (!body.text("Rules").isEmpty()) {
                throw ApiException.rejected("Rules cannot be specified for this token");
            }
            String authMethod = body.text("AuthMethod");
            AclToken token = AclObjects.withoutIndex(body.record(AclToken.class));
            body.ignore("ID", "Legacy");
            return new TokenRequest(
                    withValidExpiration(token), requireNonNullElse(lifetime, Duration.ZERO), authMethod);
        });
    }

    /** Rejects a malformed expiration time, and removes Go's zero time, which means that it is not set. */
    private static AclToken withValidExpiration(AclToken token) {
        try {
            boolean isZero = ResolvedToken.expiresAt(token.expirationTime()).equals(Json.ZERO_TIME);
            return isZero ? token.with(t -> t.expirationTime = "") : token;
        } catch (DateTimeParseException e) {
            throw ApiException.badRequest(
                    "Bad request: Token decoding failed: ExpirationTime \"%s\" is not an RFC 3339 timestamp",
                    token.expirationTime());
        }
    }

    Supplier<AclOp<?>> createToken(State state, ServerRequest request) {
        TokenRequest requested = token(request);
        if (!requested.authMethod().isEmpty()) {
            throw ApiException.rejected("AuthMethod field is disallowed outside of Login");
        }
        return () -> {
            Duration lifetime = lifetime(requested.token(), requested.lifetime());
            if (lifetime != null) {
                requireBounds(lifetime);
            }
            requireSeparateIds(state, requested.token());
            return create(normalizeLinks(state, requested.token()), lifetime);
        };
    }

    /** Prevents one token's secret from being another token's AccessorID, which is public. */
    private static void requireSeparateIds(State state, AclToken token) {
        if (!token.accessorId().isEmpty() && AclTables.isSecretInUse(state, token.accessorId())) {
            throw ApiException.rejected("Invalid Token: AccessorID is already in use");
        }
        if (AclTables.token(state, Keys.fold(token.secretId())) != null) {
            throw ApiException.rejected("Invalid Token: SecretID is already in use");
        }
    }

    Supplier<AclOp<?>> updateToken(State state, ServerRequest request) {
        var parsed = token(request);
        AclToken token = parsed.token();
        requireMatchingId(request, token.accessorId(), "Token Accessor");
        if (request.name().isEmpty()) {
            return createToken(state, request);
        }
        return () -> {
            AclToken current = requireToken(state, request);
            String id = current.accessorId();
            if (!parsed.authMethod().isEmpty() && !parsed.authMethod().equals(current.authMethod())) {
                throw ApiException.rejected("Cannot change AuthMethod of " + id);
            }
            if (!parsed.lifetime().isZero()) {
                throw ApiException.rejected("Cannot change expiration time of " + id);
            }
            PolicyTemplates.check(token.grants());
            return new AclOp.UpdateToken(normalizeLinks(state, token).with(t -> {
                t.accessorId = id;
                // The command compares the text, but clients format the time in their own way.
                if (ResolvedToken.expiresAt(t.expirationTime)
                        .equals(ResolvedToken.expiresAt(current.expirationTime()))) {
                    t.expirationTime = current.expirationTime();
                }
            }));
        };
    }

    private static AclToken normalizeLinks(State state, AclToken token) {
        return token.with(t -> {
            t.roles = AclObjects.ROLE.normalize(state, token.roles());
            t.grants = normalizeLinks(state, token.grants());
        });
    }

    private static AclGrants normalizeLinks(State state, AclGrants grants) {
        return grants.withPolicies(AclObjects.POLICY.normalize(state, grants.policies()));
    }

    Supplier<AclOp<?>> cloneToken(State state, ServerRequest request) {
        String description = token(request).token().description();
        return () -> copy(requireToken(state, request), description);
    }

    /**
     * Returns the token whose AccessorID is in the request path, or throws if there is none. Links to deleted policies
     * and roles are removed from the result.
     */
    private static AclToken requireToken(State state, ServerRequest request) {
        AclToken token = AclTables.token(state, Keys.fold(request.name()));
        if (token == null) {
            throw ApiException.rejected("Cannot find token \"" + request.name() + '"');
        }
        return token.with(t -> {
            t.roles = AclObjects.ROLE.currentLinks(state, token.roles());
            t.grants = token.grants()
                    .withPolicies(
                            AclObjects.POLICY.currentLinks(state, token.grants().policies()));
        });
    }

    Supplier<AclOp<?>> deleteToken(State state, ServerRequest request) {
        return () -> {
            String accessorId = Keys.fold(request.name());
            if (!Keys.isUuid(accessorId)) {
                throw ApiException.rejected("Accessor ID is missing or an invalid UUID");
            }
            if (accessorId.equals(Authorizer.ANONYMOUS)) {
                throw ApiException.rejected("Delete operation not permitted on the anonymous token");
            }
            AclToken callerToken = AclTables.bySecret(state, request.token());
            if (callerToken != null && AclTables.key(callerToken).equals(accessorId)) {
                throw ApiException.rejected("Deletion of the request's authorization token is not permitted");
            }
            if (isSecretId(state, request.name())) {
                throw ApiException.rejected("Cannot delete a token by its SecretID; specify its AccessorID");
            }
            return new AclOp.DeleteTokens(List.of(accessorId));
        };
    }

    /** Returns whether {@code id} is the SecretID of a token, and the AccessorID of none. */
    static boolean isSecretId(State state, String id) {
        return AclTables.token(state, Keys.fold(id)) == null && AclTables.isSecretInUse(state, id);
    }

    /** Returns the command that creates a token with the same grants and expiration time as {@code source}. */
    private AclOp<?> copy(AclToken source, String description) {
        if (!source.authMethod().isEmpty()) {
            throw ApiException.rejected("Cannot clone a token created from an auth method");
        }
        AclToken token = AclToken.of(t -> {
            t.description = description.isEmpty() ? source.description() : description;
            t.roles = source.roles();
            t.grants = source.grants();
            t.local = source.local();
            t.expirationTime = source.expirationTime();
        });
        return create(token, lifetime(token, Duration.ZERO));
    }

    /**
     * Validates a token and returns the command that creates it.
     *
     * @param lifetime the time until the token expires, or null if it never expires
     */
    private AclOp<?> create(AclToken requested, @Nullable Duration lifetime) {
        PolicyTemplates.check(requested.grants());
        if (!requested.accessorId().isEmpty()) {
            Keys.requireUuid(requested.accessorId(), "Failed acl token lookup by accessor: failed acl token lookup");
        }
        String accessorId = newId(requested.accessorId(), "AccessorID");
        String secretId = newId(requested.secretId(), "SecretID");
        Instant now = clock.now();
        String expires = lifetime == null
                ? ""
                : requested.expirationTime().isEmpty() ? now.plus(lifetime).toString() : requested.expirationTime();
        return new AclOp.CreateToken(
                requested.with(t -> {
                    t.accessorId = accessorId;
                    t.secretId = secretId;
                    t.expirationTime = expires;
                    t.createTime = now.toString();
                }),
                lifetime == null ? 0 : Math.max(1, lifetime.toMillis()));
    }

    /** Returns the time from now until the token expires, or null if it never expires. */
    private @Nullable Duration lifetime(AclToken token, Duration ttl) {
        if (token.expirationTime().isEmpty()) {
            return ttl.isZero() ? null : ttl;
        }
        if (!ttl.isZero()) {
            throw ApiException.rejected("Token Expiration TTL and Expiration Time cannot both be set");
        }
        return Duration.between(clock.now(), Instant.parse(token.expirationTime()));
    }

    private static void requireBounds(Duration lifetime) {
        boolean isShort = lifetime.compareTo(MIN_TOKEN_TTL) < 0;
        if (isShort || lifetime.compareTo(MAX_TOKEN_TTL) > 0) {
            throw ApiException.rejected(
                    "ExpirationTime cannot be %s than %s in the future (was %s)",
                    isShort ? "less" : "more",
                    GoDuration.format(isShort ? MIN_TOKEN_TTL : MAX_TOKEN_TTL),
                    GoDuration.format(lifetime));
        }
    }

    /** Returns the requested ID with its case unchanged, or a random one if none is requested. */
    private static String newId(String requested, String field) {
        if (requested.isEmpty()) {
            return UUID.randomUUID().toString();
        }
        if (!Keys.isUuid(requested)) {
            throw ApiException.rejected("Invalid Token: " + field + " is not a valid UUID");
        }
        if (requested.startsWith(RESERVED_ID_PREFIX)) {
            throw ApiException.rejected(
                    "Invalid Token: %s: UUIDs with the prefix \"%s\" are reserved", field, RESERVED_ID_PREFIX);
        }
        return requested;
    }

    Supplier<AclOp<?>> putPolicy(State state, ServerRequest request) {
        AclPolicy policy = body(request, "Policy", body -> body.record(AclPolicy.class));
        requireMatchingId(request, policy.id(), "Policy");
        return () -> {
            if (request.name().equals(AclTables.READ_ONLY.id())
                    && !(policy.rules().equals(AclTables.READ_ONLY.rules())
                            && policy.datacenters().isEmpty())) {
                throw ApiException.rejected(
                        "Changing the Rules or Datacenters of the builtin/global-read-only policy is not permitted");
            }
            requireName(POLICY_NAME, "Policy", policy.name());
            // An imported policy can have rules that the API rejects. They may stay unchanged.
            AclPolicy stored = state.table(AclTables.POLICIES).get(Keys.fold(request.name()));
            if (stored == null || !stored.rules().equals(policy.rules())) {
                Rule.parse(policy.rules());
            }
            return new AclOp.PutPolicy(
                    AclObjects.withoutIndex(policy).withId(idOf(request)),
                    request.name().isEmpty());
        };
    }

    Supplier<AclOp<?>> deletePolicy(State state, ServerRequest request) {
        return () -> {
            String builtin = BUILTIN.get(request.name());
            if (builtin != null) {
                throw ApiException.rejected("Delete operation not permitted on the builtin %s policy", builtin);
            }
            return new AclOp.DeletePolicy(idToDelete(request, "policy"));
        };
    }

    Supplier<AclOp<?>> putRole(State state, ServerRequest request) {
        AclRole role = body(request, "Role", body -> body.record(AclRole.class));
        requireMatchingId(request, role.id(), "Role");
        return () -> {
            requireName(ROLE_NAME, "Role", role.name());
            PolicyTemplates.check(role.grants());
            return new AclOp.PutRole(
                    AclObjects.withoutIndex(role).with(idOf(request), normalizeLinks(state, role.grants())),
                    request.name().isEmpty());
        };
    }

    Supplier<AclOp<?>> deleteRole(State state, ServerRequest request) {
        return () -> new AclOp.DeleteRole(idToDelete(request, "role"));
    }

    /**
     * Returns the ID in the path, in lowercase. Deleting an unknown ID succeeds, so this method rejects anything else,
     * such as a name.
     */
    public static String idToDelete(ServerRequest request, String kind) {
        if (!Keys.isUuid(request.name(kind + " ID"))) {
            throw ApiException.rejected(
                    "Cannot delete %s \"%s\": expected its ID. A UUID must be 36 characters, with only hexadecimal digits and hyphens",
                    kind, request.name());
        }
        return Keys.fold(request.name());
    }

    /** Returns the ID in the path in lowercase, or a random ID for a new object. */
    private static String idOf(ServerRequest request) {
        return request.name().isEmpty() ? UUID.randomUUID().toString() : Keys.fold(request.name());
    }

    private static void requireName(Pattern pattern, String kind, String name) {
        if (name.isEmpty()) {
            throw ApiException.rejected("Invalid " + kind + ": no Name is set");
        }
        if (!pattern.matcher(name).matches()) {
            throw ApiException.rejected(
                    "Invalid %s: invalid Name. Only alphanumeric characters, '-' and '_' are allowed", kind);
        }
    }
}
