package registry.server.acl;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclObject;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.util.Sha256;
import registry.server.state.Deterministic;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * What tokens, policies and roles have in common, as members of their JSON: a hash of the content,
 * indexes, and links to policies and roles. Rows have the IDs of these alone, since names change;
 * what is shown has both.
 */
@Deterministic
public final class AclObjects {
    static final Kind<AclPolicy> POLICY =
            new Kind<>("Policy", "Policies", AclTables.POLICIES, AclPolicy::name);
    static final Kind<AclRole> ROLE = new Kind<>("Role", "Roles", AclTables.ROLES, AclRole::name);
    private static final List<Kind<?>> KINDS = List.of(ROLE, POLICY);

    private AclObjects() {}

    /**
     * Policies or roles.
     *
     * @param member holds the links to them
     * @param table grouped by name
     */
    record Kind<R>(String title, String member, TableDef<R> table, Function<R, String> name) {
        String word() {
            return title.toLowerCase(Locale.ROOT);
        }

        /** The object of an ID, or of a name when the ID is empty. */
        @Nullable R find(StateView state, String id, String named) {
            return id.isEmpty()
                    ? state
                            .table(table)
                            .group(table.groupings().getFirst(), named)
                            .values()
                            .stream()
                            .findFirst()
                            .orElse(null)
                    : state.get(table, id);
        }

        /**
         * The links by ID.
         *
         * @throws ApiException REFUSED for a link to what does not exist
         */
        List<AclGrants.Link> linked(StateView state, List<AclGrants.Link> links) {
            return links.stream()
                    .map(link -> id(state, link.id(), link.name()))
                    .distinct()
                    .map(id -> new AclGrants.Link(id, ""))
                    .toList();
        }

        private String id(StateView state, String id, String named) {
            R object = find(state, id, named);
            if (object == null) {
                throw ApiException.rejected(
                        "No such ACL %s with %s \"%s\"",
                        word(), id.isEmpty() ? "name" : "ID", id.isEmpty() ? named : id);
            }
            return table.key().apply(object);
        }

        private @Nullable String name(StateView state, String id) {
            R object = state.get(table, id);
            return object == null ? null : name.apply(object);
        }
    }

    /**
     * The object as a command stores it. It keeps its CreateIndex if it was imported with one.
     *
     * @param before the object in whose place it comes; null for none
     */
    static <R extends AclObject<R>> R stamped(Tx tx, R object, @Nullable R before) {
        long created =
                object.createIndex() == 0 && before != null
                        ? before.createIndex()
                        : object.createIndex();
        byte[] hash = Sha256.newDigest().digest(Json.write(object.withHashAndIndexes("", 0, 0)));
        return object.withHashAndIndexes(
                Base64.getEncoder().encodeToString(hash),
                created == 0 ? tx.index() : created,
                tx.index());
    }

    /** The object without a CreateIndex: only imports choose one. */
    static <R extends AclObject<R>> R withoutIndex(R object) {
        return object.withHashAndIndexes(object.hash(), 0, object.modifyIndex());
    }

    /** The token with links by ID; see {@link Kind#linked}. */
    static AclToken linked(StateView state, AclToken token) {
        return new AclToken(
                token.accessorId(),
                token.secretId(),
                token.description(),
                ROLE.linked(state, token.roles()),
                linked(state, token.grants()),
                token.local(),
                token.expirationTime(),
                token.createTime(),
                "",
                token.createIndex(),
                0);
    }

    static AclGrants linked(StateView state, AclGrants grants) {
        return new AclGrants(
                POLICY.linked(state, grants.policies()),
                grants.serviceIdentities(),
                grants.nodeIdentities(),
                grants.templatedPolicies());
    }

    /** The JSON of the object in answers, without links to what was deleted. */
    public static ObjectNode shown(StateView state, Object object) {
        ObjectNode json = Json.mapper().valueToTree(object);
        for (Kind<?> kind : KINDS) {
            ArrayNode links = json.arrayNode();
            for (JsonNode link : json.path(kind.member())) {
                String id = link.path("ID").asText();
                String name = kind.name(state, id);
                if (name != null) {
                    links.addObject().put("ID", id).put("Name", name);
                }
            }
            if (links.isEmpty()) {
                json.remove(kind.member());
            } else {
                json.set(kind.member(), links);
            }
        }
        return json;
    }
}
