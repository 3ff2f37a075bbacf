package registry.server.acl;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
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
import registry.server.state.Keys;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Helpers for the fields that tokens, policies and roles share: a content hash, Raft indexes, and links to policies and
 * roles. Stored links contain only the ID, because names can change. Responses contain both the ID and the current
 * name.
 */
@Deterministic
public final class AclObjects {
    public static final Kind<AclPolicy> POLICY = new Kind<>("Policy", "Policies", AclTables.POLICIES, AclPolicy::name);
    public static final Kind<AclRole> ROLE = new Kind<>("Role", "Roles", AclTables.ROLES, AclRole::name);
    private static final List<Kind<?>> KINDS = List.of(ROLE, POLICY);

    private AclObjects() {}

    /**
     * A type of ACL object that tokens or roles can link to. The two types are policy and role.
     *
     * @param linksField the JSON field that holds links to objects of this type
     * @param table the table that stores objects of this type; its first secondary index must be keyed by name
     */
    public record Kind<R>(String title, String linksField, TableDef<R> table, Function<R, String> name) {
        String lowercaseTitle() {
            return title.toLowerCase(Locale.ROOT);
        }

        /** Returns the object with exactly this name, or null if there is none. */
        @Nullable
        R named(StateView state, String objectName) {
            return state.table(table).group(table.secondaryIndexes().getFirst(), objectName).values().stream()
                    .findFirst()
                    .orElse(null);
        }

        /**
         * Returns the stored spelling of a name. An exact match wins. Otherwise case is ignored, if exactly one name
         * matches. Any other name is returned unchanged.
         *
         * <p>Commands must not call this method, because they have to apply as they did when they were logged.
         */
        public String storedName(StateView state, String given) {
            if (named(state, given) != null) {
                return given;
            }
            List<String> matches = state.table(table).rows().values().stream()
                    .map(name)
                    .filter(given::equalsIgnoreCase)
                    .toList();
            return matches.size() == 1 ? matches.getFirst() : given;
        }

        /**
         * Returns the links of a request with their IDs in lowercase and their {@linkplain #storedName stored names}.
         */
        List<AclGrants.Link> normalize(StateView state, List<AclGrants.Link> links) {
            return links.stream()
                    .map(link -> new AclGrants.Link(
                            Keys.fold(link.id()), link.id().isEmpty() ? storedName(state, link.name()) : link.name()))
                    .toList();
        }

        /**
         * Converts links that specify an ID or a name into links that contain only the ID, and removes duplicates.
         *
         * @throws ApiException if a linked object does not exist
         */
        List<AclGrants.Link> resolveLinks(StateView state, List<AclGrants.Link> links) {
            return links.stream()
                    .map(link -> id(state, link.id(), link.name()))
                    .distinct()
                    .map(id -> new AclGrants.Link(id, ""))
                    .toList();
        }

        private String id(StateView state, String id, String objectName) {
            R object = id.isEmpty() ? named(state, objectName) : state.get(table, id);
            if (object == null) {
                throw ApiException.rejected(
                        "No such ACL %s with %s \"%s\"",
                        lowercaseTitle(), id.isEmpty() ? "name" : "ID", id.isEmpty() ? objectName : id);
            }
            return table.key().apply(object);
        }

        /** Returns stored links with the current names, and without links to deleted objects. */
        List<AclGrants.Link> currentLinks(StateView state, List<AclGrants.Link> links) {
            List<AclGrants.Link> current = new ArrayList<>();
            for (AclGrants.Link link : links) {
                String objectName = name(state, link.id());
                if (objectName != null) {
                    current.add(new AclGrants.Link(link.id(), objectName));
                }
            }
            return List.copyOf(current);
        }

        private @Nullable String name(StateView state, String id) {
            R object = state.get(table, id);
            return object == null ? null : name.apply(object);
        }
    }

    /**
     * Returns the object with its content hash and Raft indexes set for storage. If the object already has a
     * CreateIndex, as an imported object does, that index is kept.
     *
     * @param before the stored object that is being replaced, or null if there is none
     */
    static <R extends AclObject<R>> R prepareForStorage(Tx tx, R object, @Nullable R before) {
        long created = object.createIndex() == 0 && before != null ? before.createIndex() : object.createIndex();
        byte[] hash = Sha256.newDigest().digest(Json.write(object.withHashAndIndexes("", 0, 0)));
        return object.withHashAndIndexes(
                Base64.getEncoder().encodeToString(hash), created == 0 ? tx.index() : created, tx.index());
    }

    /**
     * Returns the object with its CreateIndex cleared. This prevents an ordinary API request or a replicated object
     * from setting the index.
     */
    static <R extends AclObject<R>> R withoutIndex(R object) {
        return object.withHashAndIndexes(object.hash(), 0, object.modifyIndex());
    }

    /** Returns the token with its links resolved to IDs; see {@link Kind#resolveLinks}. */
    static AclToken resolveLinks(StateView state, AclToken token) {
        return token.with(t -> {
            t.roles = ROLE.resolveLinks(state, token.roles());
            t.grants = resolveLinks(state, token.grants());
            t.hash = "";
            t.modifyIndex = 0;
        });
    }

    static AclGrants resolveLinks(StateView state, AclGrants grants) {
        return grants.withPolicies(POLICY.resolveLinks(state, grants.policies()));
    }

    /** Returns the JSON of an object for a response. */
    public static ObjectNode toResponseJson(StateView state, Object object) {
        return withApiSpelling(withLinkNames(state, object));
    }

    /**
     * Returns the JSON of a command's result for a response. Results are stored for retries, in the stored spelling.
     */
    public static JsonNode resultToResponseJson(String result) {
        return withApiSpelling(Json.tree(result.getBytes(StandardCharsets.UTF_8)));
    }

    /** Changes the stored spelling of {@link AclGrants.Variables} to the API's, in place. */
    public static <T extends JsonNode> T withApiSpelling(T json) {
        for (String field : List.of("TemplateVariables", "BindVars")) {
            for (JsonNode value : json.findValues(field)) {
                if (value instanceof ObjectNode variables && variables.has("Name")) {
                    variables.set("name", variables.remove("Name"));
                }
            }
        }
        return json;
    }

    /** Returns the JSON of an object with the current name in each link, and without links to deleted objects. */
    static ObjectNode withLinkNames(StateView state, Object object) {
        ObjectNode json = Json.mapper().valueToTree(object);
        for (Kind<?> kind : KINDS) {
            ArrayNode links = json.arrayNode();
            for (JsonNode link : json.path(kind.linksField())) {
                String id = link.path("ID").asString("");
                String name = kind.name(state, id);
                if (name != null) {
                    links.addObject().put("ID", id).put("Name", name);
                }
            }
            if (links.isEmpty()) {
                json.remove(kind.linksField());
            } else {
                json.set(kind.linksField(), links);
            }
        }
        return json;
    }
}
