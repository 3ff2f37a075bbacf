package registry.consul;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.PolicyParser;
import registry.common.acl.Rule;
import registry.common.util.ByteArrays;
import registry.server.acl.AclOp;
import registry.server.acl.AclTables;
import registry.server.acl.StoredToken;
import registry.server.authmethod.AuthMethodOp;
import registry.server.state.Keys;
import registry.server.state.Op;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Converts the ACL tokens, policies and roles in Consul's snapshots and Raft log to state store operations. It also
 * converts the log entries that delete tokens, policies, roles, auth methods or binding rules.
 */
final class AclImporter {
    /** The number of seconds between Go's zero time, which is the start of year 1, and the Unix epoch. */
    private static final long SECONDS_TO_1970 = 62_135_596_800L;

    private static final byte TIME_FORMAT_VERSION = 1;
    private static final String LEGACY_POLICY_PREFIX = "legacy-";

    private AclImporter() {}

    static Op<?> command(@Nullable MessageType type, JsonNode request) throws IOException {
        return switch (type) {
            case ACL_BOOTSTRAP -> rows(MessageType.ACL_TOKEN, List.of(request.path("Token")));
            case ACL_TOKEN -> rows(type, request.path("Tokens"));
            case ACL_POLICY -> rows(type, request.path("Policies"));
            case ACL_ROLE -> rows(type, request.path("Roles"));
            case ACL_TOKEN_DELETE -> new AclOp.DeleteTokens(keys(request.path("TokenIDs")));
            case ACL_AUTH_METHOD_DELETE ->
                deleteEach(keys(request.path("AuthMethodNames")), AuthMethodOp.DeleteMethod::new);
            case ACL_BINDING_RULE_DELETE ->
                deleteEach(keys(request.path("BindingRuleIDs")), AuthMethodOp.DeleteRule::new);
            case ACL_POLICY_DELETE -> deleteEach(keys(request.path("PolicyIDs")), AclOp.DeletePolicy::new);
            case ACL_ROLE_DELETE -> deleteEach(keys(request.path("RoleIDs")), AclOp.DeleteRole::new);
            case null, default -> throw new IllegalStateException("not an ACL command: " + type);
        };
    }

    /**
     * Converts a command of the legacy ACL API, which Consul supported until 1.10. Such a command identifies a token by
     * its secret.
     *
     * <p>Returns null if the token has not been imported. A new token has no AccessorID until Consul's leader, since
     * 1.4, upgrades it with another command.
     */
    static @Nullable Op<?> legacyCommand(State state, JsonNode request, Map<String, Integer> skipped)
            throws IOException {
        JsonNode legacy = request.path("ACL");
        AclToken token = AclTables.bySecret(state, legacy.path("ID").asString(""));
        if (token == null) {
            MessageType.countSkipped(MessageType.ACL.ordinal(), skipped);
            return null;
        }
        if (request.path("Op").asString("").equals("delete")) {
            return new AclOp.DeleteTokens(List.of(AclTables.key(token)));
        }
        return token(JsonNodeFactory.instance
                .objectNode()
                .put("AccessorID", token.accessorId())
                .put("SecretID", token.secretId())
                .put("CreateTime", encodeTime(token.createTime()))
                .put("Description", legacy.path("Name").asString(""))
                .put("Type", legacy.path("Type").asString(""))
                .put("Rules", legacy.path("Rules").asString("")));
    }

    private static Op<?> deleteEach(List<String> ids, Function<String, Op<?>> deletion) {
        return all(ids.stream().map(deletion).toList());
    }

    static Op<?> all(List<Op<?>> ops) {
        return tx -> {
            ops.forEach(op -> op.apply(tx));
            return true;
        };
    }

    static Op<?> rows(@Nullable MessageType type, Iterable<JsonNode> rows) throws IOException {
        var ops = new ArrayList<Op<?>>();
        for (JsonNode value : rows) {
            ObjectNode row = ConsulStructMapper.record(value, ObjectNode.class);
            // Discard Consul's hash, which is in a binary format. The registry computes a new hash
            // when it stores the object.
            row.remove("Hash");
            // Consul ignores the case of IDs, and stores them as the client wrote them.
            for (JsonNode objectOrLink : row.findParents("ID")) {
                ((ObjectNode) objectOrLink)
                        .put("ID", Keys.fold(objectOrLink.path("ID").asString("")));
            }
            // The Eclipse compiler rejects this switch as a method argument.
            Op<?> op = switch (type) {
                case ACL_TOKEN -> token(row);
                case ACL_POLICY -> {
                    AclPolicy policy = ConsulStructMapper.record(row, AclPolicy.class);
                    yield tx -> AclTables.put(tx, AclTables.POLICIES, policy);
                }
                case ACL_ROLE -> {
                    AclRole role = ConsulStructMapper.record(row, AclRole.class);
                    yield tx -> AclTables.put(tx, AclTables.ROLES, role);
                }
                case null, default -> throw new IllegalStateException("not a token, policy or role: " + type);
            };
            ops.add(op);
        }
        // Even built-in objects count: Consul may have replicated them, or its management tokens may have been deleted.
        return tx -> {
            AclTables.markBootstrapped(tx);
            return all(ops).apply(tx);
        };
    }

    private static Op<?> token(ObjectNode row) throws IOException {
        var ops = new ArrayList<Op<?>>();
        if (row.path("AccessorID").asString("").isEmpty()) {
            // Consul's leader has not upgraded this legacy token yet. Assign an ID as it would.
            boolean isAnonymous = row.path("SecretID").asString("").equals("anonymous");
            row.put(
                    "AccessorID",
                    isAnonymous ? Authorizer.ANONYMOUS : UUID.randomUUID().toString());
        }
        ArrayNode policies = row.path("Policies") instanceof ArrayNode given ? given : row.putArray("Policies");
        if (policies.isEmpty() && row.path("Type").asString("").equals("management")) {
            policies.addObject().put("ID", AclTables.MANAGEMENT);
        }
        String rules = row.path("Rules").asString("");
        // Consul ignores the rules of a management token, and of a token that has any other grant.
        if (!rules.isEmpty()
                && Stream.of("Policies", "Roles", "ServiceIdentities", "NodeIdentities")
                        .allMatch(field -> row.path(field).isEmpty())) {
            AclPolicy legacyPolicy = legacyPolicy(row.path("AccessorID").asString(""), rules);
            policies.addObject().put("ID", legacyPolicy.id());
            ops.add(tx -> AclTables.put(tx, AclTables.POLICIES, legacyPolicy));
        }
        row.put("CreateTime", decodeTime(row.path("CreateTime")));
        String expiration = decodeTime(row.path("ExpirationTime"));
        row.put("ExpirationTime", expiration.equals(Json.ZERO_TIME.toString()) ? "" : expiration);
        AclToken token = ConsulStructMapper.record(row, AclToken.class);
        ops.add(tx -> {
            // The upgrade of a legacy token replaces the AccessorID that was assigned above.
            AclToken previous = AclTables.bySecret(tx, token.secretId());
            if (previous != null && !AclTables.key(previous).equals(AclTables.key(token))) {
                tx.delete(AclTables.TOKENS, AclTables.key(previous));
                tx.delete(AclTables.POLICIES, legacyPolicyId(previous.accessorId()));
            }
            return AclTables.put(tx, token, 0);
        });
        return all(ops);
    }

    /**
     * Returns an operation that schedules the expiry of imported tokens and removes those that have already expired.
     */
    static Op<?> restartExpiry(Instant now) {
        return tx -> {
            for (StoredToken row : List.copyOf(tx.table(AclTables.TOKENS).rows().values())) {
                String expiration = row.token().expirationTime();
                if (!expiration.isEmpty()) {
                    long remainingMillis =
                            Duration.between(now, Instant.parse(expiration)).toMillis();
                    if (remainingMillis <= 0) {
                        tx.delete(AclTables.TOKENS, AclTables.key(row.token()));
                    } else {
                        tx.put(AclTables.TOKENS, new StoredToken(row.token(), tx.time() + remainingMillis));
                    }
                }
            }
            return true;
        };
    }

    /** Converts the rules of a legacy token, from before Consul 1.4, to a policy. */
    private static AclPolicy legacyPolicy(String accessorId, String rules) throws IOException {
        List<Rule> parsed;
        try {
            parsed = PolicyParser.parseLegacy(rules);
        } catch (ApiException e) {
            throw new IOException("token " + accessorId + ": " + e.text(), e);
        }
        String prefixes = parsed.stream().map(Rule::toString).collect(Collectors.joining("\n"));
        return AclPolicy.of(legacyPolicyId(accessorId), LEGACY_POLICY_PREFIX + accessorId, "", prefixes);
    }

    private static String legacyPolicyId(String accessorId) {
        return UUID.nameUUIDFromBytes((LEGACY_POLICY_PREFIX + accessorId).getBytes(StandardCharsets.UTF_8))
                .toString();
    }

    /**
     * Converts Go's binary time format (version, seconds, nanoseconds, zone) to RFC 3339. Returns an empty string for a
     * missing time.
     */
    private static String decodeTime(JsonNode value) throws IOException {
        byte[] bytes = MsgpackDecoder.bytesOf(value);
        if (bytes.length < Byte.BYTES + Long.BYTES + Integer.BYTES) {
            return "";
        }
        ByteBuffer in = ByteBuffer.wrap(bytes).position(Byte.BYTES);
        return Instant.ofEpochSecond(in.getLong() - SECONDS_TO_1970, in.getInt())
                .toString();
    }

    /** Converts an RFC 3339 time to Go's binary time format, in UTC. */
    static byte[] encodeTime(String time) {
        Instant instant = Instant.parse(time);
        return ByteArrays.of(
                TIME_FORMAT_VERSION, instant.getEpochSecond() + SECONDS_TO_1970, instant.getNano(), (short) 0);
    }

    /** Returns the IDs or names in a deletion, in lowercase. */
    private static List<String> keys(JsonNode list) {
        var texts = new ArrayList<String>();
        for (JsonNode each : list) {
            texts.add(Keys.fold(ConsulStructMapper.record(each, String.class)));
        }
        return List.copyOf(texts);
    }
}
