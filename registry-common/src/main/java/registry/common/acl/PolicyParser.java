package registry.common.acl;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.AclPolicy;
import registry.api.ApiException;
import registry.common.hcl.HclParser;
import registry.common.hcl.HclValue;
import registry.common.hcl.HclValue.Block;
import registry.common.hcl.HclValue.Item;
import registry.common.hcl.HclValue.Literal;
import registry.common.hcl.HclValue.Sequence;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.StringNode;

/**
 * Parses the rules of an ACL policy, in HCL or JSON.
 *
 * <p>The rules never grant more than in Consul, which decodes them with {@code hcl.Decode} of github.com/hashicorp/hcl
 * 1.0 and combines them in {@code acl/policy_merger.go}:
 *
 * <ol>
 *   <li>Keywords ignore case, but labels do not.
 *   <li>All blocks apply, even if their keyword or label is repeated.
 *   <li>Of a repeated attribute, only the last value is validated and applied.
 *   <li>{@code acl}, {@code keyring} and {@code operator} have no effect if their value is empty or is a
 *       {@linkplain Rule#capitalized capitalized} grant.
 * </ol>
 *
 * <p>Consul also accepts some malformed policies, and applies only a part of them. These are errors here.
 */
public final class PolicyParser {
    private static final String PREFIX = "_prefix";

    /** The attributes for features that are not supported. They have an access level as value. */
    private static final Set<String> UNSUPPORTED_ATTRIBUTES = Set.of("mesh", "peering");

    /** The blocks that Consul's community edition skips, whatever they contain. */
    private static final Set<String> UNSUPPORTED_BLOCKS = Set.of(
            "namespace",
            "namespace_prefix",
            "partition",
            "partition_prefix",
            "identity",
            "identity_prefix",
            "check",
            "check_prefix",
            "sentinel");

    /** Whether to report mistakes in the parts of a policy that have no effect. */
    private final boolean isStrict;

    private final boolean isJson;
    private final List<Rule> rules = new ArrayList<>();

    private PolicyParser(String text, boolean isStrict) {
        this.isStrict = isStrict;
        this.isJson = HclParser.isJson(text);
    }

    /** Implements {@link Rule#parse}. */
    static List<Rule> parseNew(String text) {
        return new PolicyParser(text, true).policy(items(text));
    }

    /**
     * Parses the rules of a stored policy. Unknown names are ignored as in Consul, because the policy may have been
     * imported.
     *
     * @throws ApiException of kind {@code FORBIDDEN} if the rules are unreadable. They may include a deny rule, so a
     *     token with this policy must not be accepted.
     */
    public static List<Rule> parseStored(String text) {
        try {
            return new PolicyParser(text, false).policy(items(text));
        } catch (ApiException e) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, e.text());
        }
    }

    /**
     * Returns a message that names the policy and its error if {@link #parseStored} cannot read the policy, and
     * otherwise empty.
     */
    public static Optional<String> findError(AclPolicy policy) {
        try {
            parseStored(policy.rules());
            return Optional.empty();
        } catch (ApiException e) {
            return Optional.of("policy \"%s\" is unreadable: %s".formatted(policy.name(), e.text()));
        }
    }

    /**
     * Parses the rules of a legacy token, from before Consul 1.4. Every rule matches a prefix. {@code acl} and the
     * {@code _prefix} keywords did not exist, so Consul ignores them.
     *
     * @throws ApiException if the rules are unreadable
     */
    public static List<Rule> parseLegacy(String text) {
        List<Item> known = items(text).stream()
                .filter(item -> !keyword(item).equals(Resource.ACL.toString()))
                .filter(item -> !keyword(item).endsWith(PREFIX))
                .toList();
        return new PolicyParser(text, false)
                .policy(known).stream().map(Rule::withPrefixMatch).toList();
    }

    private static List<Item> items(String text) {
        try {
            return HclParser.parseDocument(text).items();
        } catch (HclParser.SyntaxException e) {
            throw parseError("At %d:%d: %s".formatted(e.line(), e.column(), e.getMessage()));
        }
    }

    private List<Rule> policy(List<Item> items) {
        Map<String, String> attributes = new LinkedHashMap<>();
        for (Item item : items) {
            String keyword = keyword(item);
            boolean prefix = keyword.endsWith(PREFIX);
            String kind = prefix ? keyword.substring(0, keyword.length() - PREFIX.length()) : keyword;
            Resource resource = Resource.of(kind).orElse(null);
            if (resource != null && resource.isNamed()) {
                addNamedRules(resource, prefix, item);
            } else if ((resource != null && !prefix) || (isStrict && UNSUPPORTED_ATTRIBUTES.contains(keyword))) {
                attributes.put(keyword, text(item));
            } else if (isStrict && !UNSUPPORTED_BLOCKS.contains(keyword)) {
                throw unknownName(item);
            }
        }
        attributes.forEach(this::addUnnamedRule);
        return List.copyOf(rules);
    }

    private void addUnnamedRule(String keyword, String level) {
        if (level.isEmpty()) {
            return;
        }
        AccessLevel access = access(keyword, null, level);
        if (!isCapitalizedGrant(access, level)) {
            Resource.of(keyword).ifPresent(resource -> rules.add(new Rule(resource, true, "", access)));
        }
    }

    private void addNamedRules(Resource resource, boolean prefix, Item item) {
        boolean isEmpty =
                item.value() instanceof Sequence list && list.elements().isEmpty();
        if (isEmpty) {
            return;
        }
        for (Block labels : blocks(item.name(), item.value())) {
            for (Item label : labels.items()) {
                for (Block body : blocks(item.name(), label.value())) {
                    rules.add(namedRule(resource, prefix, label.name(), body));
                }
            }
        }
    }

    private Rule namedRule(Resource resource, boolean prefix, String name, Block body) {
        String level = "";
        String intentions = "";
        for (Item item : body.items()) {
            String keyword = keyword(item);
            if (keyword.equals("policy")) {
                level = text(item);
            } else if (isStrict && keyword.equals("intentions")) {
                intentions = text(item);
            } else if (isStrict && !keyword.equals("sentinel")) {
                throw unknownName(item);
            }
        }
        if (!intentions.isEmpty()) {
            // Intentions are not supported. The value is validated but has no effect.
            access("intentions", name, intentions);
        }
        AccessLevel access = access(resource.toString(), name, level);
        return new Rule(resource, prefix, name, access, isCapitalizedGrant(access, level));
    }

    /** Returns a block, or the blocks of a list. Consul accepts such a list only in JSON. */
    private List<Block> blocks(String keyword, HclValue value) {
        List<HclValue> blocks = isJson && value instanceof Sequence list ? list.elements() : List.of(value);
        if (blocks.isEmpty() || !blocks.stream().allMatch(Block.class::isInstance)) {
            throw parseError("expected %s \"NAME\" { policy = \"…\" }".formatted(keyword));
        }
        return blocks.stream().map(Block.class::cast).toList();
    }

    /**
     * Returns the item's name in lowercase. Consul compares names with Go's {@code EqualFold}, for which the long s is
     * an s.
     */
    private static String keyword(Item item) {
        return item.name().replace('ſ', 's').toLowerCase(Locale.ROOT);
    }

    /** Returns the value of an attribute. JSON's {@code null} is an empty string. */
    private static String text(Item item) {
        if (item.value() instanceof Literal(JsonNode value)
                && (value.isString() || value.isIntegralNumber() || value.isNull())) {
            return value.isNull() ? "" : value.asString("");
        }
        throw parseError("expected %s = \"…\"".formatted(item.name()));
    }

    private static AccessLevel access(String keyword, @Nullable String name, String level) {
        boolean allowsList = keyword.equals(Resource.KEY.toString());
        return AccessLevel.of(level.toLowerCase(Locale.ROOT))
                .filter(access -> allowsList || access != AccessLevel.LIST)
                .orElseThrow(() -> ApiException.rejected(
                        "Invalid %s policy: %s%s; expected read, write%s or deny",
                        keyword,
                        StringNode.valueOf(level),
                        name == null ? "" : " for " + StringNode.valueOf(name),
                        allowsList ? ", list" : ""));
    }

    private static boolean isCapitalizedGrant(AccessLevel access, String level) {
        return access != AccessLevel.DENY && !level.equals(access.toString());
    }

    private static ApiException unknownName(Item item) {
        return parseError("unknown name " + StringNode.valueOf(item.name()));
    }

    private static ApiException parseError(String reason) {
        return ApiException.rejected("Failed to parse ACL rules: " + reason);
    }
}
