package registry.common.acl;

import java.util.Arrays;
import java.util.List;
import registry.api.ApiException;
import tools.jackson.databind.node.StringNode;

/**
 * One rule of an ACL policy.
 *
 * @param prefix whether the rule applies to all names that start with {@code name}
 * @param name the name or prefix that the rule applies to. For a resource type that has no names, such as
 *     {@code operator}, {@code name} is empty and {@code prefix} is true.
 * @param capitalized whether the rule is a grant whose access level is not in lowercase, as in {@code policy =
 *     "Write"}. Such a rule has a lower {@linkplain #overrides precedence}.
 */
public record Rule(Resource resource, boolean prefix, String name, AccessLevel access, boolean capitalized) {
    /** Creates a rule whose access level is in lowercase. */
    public Rule(Resource resource, boolean prefix, String name, AccessLevel access) {
        this(resource, prefix, name, access, false);
    }

    /**
     * Parses and validates the rules of a policy before it is stored. See {@link PolicyParser}.
     *
     * @param text the rules in HCL or JSON; may be empty
     * @throws ApiException for a syntax error, an unknown name or an invalid access level
     */
    public static List<Rule> parse(String text) {
        return PolicyParser.parseNew(text);
    }

    /** Returns the rules that grant an access level to every resource. */
    public static List<Rule> everywhere(AccessLevel access) {
        return Arrays.stream(Resource.values())
                .map(resource -> new Rule(resource, true, "", access))
                .toList();
    }

    Rule withPrefixMatch() {
        return new Rule(resource, true, name, access, capitalized);
    }

    /**
     * Returns whether this rule takes precedence over another rule for the same name or prefix. The order is
     * {@code deny}, the lowercase grants from highest to lowest, and the capitalized grants from lowest to highest.
     *
     * <p>Consul ranks only lowercase levels. Of several capitalized levels, it applies the one that it reads first, so
     * only the lowest is certain not to grant more.
     */
    boolean overrides(Rule other) {
        if (access == AccessLevel.DENY || other.access == AccessLevel.DENY) {
            return access == AccessLevel.DENY;
        }
        if (capitalized != other.capitalized) {
            return other.capitalized;
        }
        return capitalized ? other.access.includes(access) : access.includes(other.access);
    }

    @Override
    public String toString() {
        String level = capitalized ? access.name() : access.toString();
        return resource.isNamed()
                ? "%s%s %s { policy = \"%s\" }".formatted(resource, prefix ? "_prefix" : "", quotedName(), level)
                : "%s = \"%s\"".formatted(resource, level);
    }

    /** Quotes the name for HCL, in which an interpolation would hide the closing quote. */
    private String quotedName() {
        return StringNode.valueOf(name).toString().replace("${", "\\u0024{");
    }
}
