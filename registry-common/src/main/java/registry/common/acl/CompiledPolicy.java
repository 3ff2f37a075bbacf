package registry.common.acl;

import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.json.Strings;

/**
 * The combined rules of a set of ACL policies. Instances are immutable. Equal instances make the
 * same decisions, so their tokens can share cached responses.
 *
 * <p>An exact match takes precedence, followed by the longest matching prefix, and then the default
 * policy. Among rules for the same name or prefix, {@code deny} wins, followed by the highest
 * access level.
 */
public final class CompiledPolicy {
    public static final List<Rule> EVERYTHING = Rule.everywhere(AccessLevel.WRITE);

    public static final CompiledPolicy ALL = of(EVERYTHING, false);

    /** The rules for each resource type, indexed by {@code Resource.ordinal()}. */
    private final List<ResourceRules> resources;

    /**
     * The accessor ID of the token whose missing permissions are recorded in {@linkplain
     * #isWarnMode warn mode}. The ID is empty if permissions are enforced.
     */
    private final String warnModeAccessor;

    /** The cached hash code, or 0 if it has not been computed. */
    private int hash;

    private CompiledPolicy(
            Collection<Rule> rules, AccessLevel defaultAccess, String warnModeAccessor) {
        this.warnModeAccessor = warnModeAccessor;
        resources = Arrays.stream(Resource.values()).map(resource -> new ResourceRules()).toList();
        rules.forEach(rule -> rulesFor(rule.resource()).add(rule));
        for (Resource resource : Resource.values()) {
            // Managing ACLs always requires an explicit rule, even if the default policy is allow.
            AccessLevel access = resource == Resource.ACL ? AccessLevel.DENY : defaultAccess;
            rulesFor(resource).prefixes().putIfAbsent("", new Rule(resource, true, "", access));
        }
    }

    /**
     * Compiles a set of rules.
     *
     * @param allowByDefault whether to allow access that no rule covers. The {@code acl} resource
     *     always requires an explicit rule.
     */
    public static CompiledPolicy of(Collection<Rule> rules, boolean allowByDefault) {
        return new CompiledPolicy(rules, allowByDefault ? AccessLevel.WRITE : AccessLevel.DENY, "");
    }

    static CompiledPolicy of(ResolvedToken token) {
        List<Rule> rules =
                token.policies().stream()
                        .flatMap(text -> Rule.parse(text, name -> {}).stream())
                        .toList();
        CompiledPolicy enforced = of(rules, token.defaultPolicy() == DefaultPolicy.ALLOW);
        if (enforced.equals(ALL)) {
            // Every read compares its policy with ALL, which is cheap only for the same instance.
            return ALL;
        }
        return token.defaultPolicy() == DefaultPolicy.WARN
                ? new CompiledPolicy(rules, AccessLevel.DENY, token.accessorId())
                : enforced;
    }

    private ResourceRules rulesFor(Resource resource) {
        return resources.get(resource.ordinal());
    }

    public boolean allows(Permission permission) {
        return grants(permission) || allowWithWarning(permission, false);
    }

    /**
     * Returns whether the rules grant a permission, ignoring warn mode. Does not record a denial.
     */
    public boolean grants(Permission permission) {
        return decidingRule(permission).access().includes(permission.access());
    }

    /**
     * Returns the rule that grants or denies a permission. The default policy is represented as a
     * rule with an empty prefix.
     */
    public Rule decidingRule(Permission permission) {
        return rulesFor(permission.resource()).of(permission.name());
    }

    /**
     * Returns whether a permission is allowed for all names that start with {@code
     * permission.name()}. In warn mode, a missing permission is recorded and then allowed, except
     * for ACL management.
     */
    public boolean allowsPrefix(Permission permission) {
        return rulesFor(permission.resource())
                        .underPrefix(permission.name())
                        .allMatch(rule -> rule.access().includes(permission.access()))
                || allowWithWarning(permission, true);
    }

    /**
     * Returns whether this policy is in warn mode. In that mode, a missing permission is recorded
     * but not enforced, unless it is a permission on the {@code acl} resource.
     */
    public boolean isWarnMode() {
        return !warnModeAccessor.isEmpty();
    }

    /**
     * Returns whether the rules grant a permission for at least one name that starts with {@code
     * permission.name()}. Does not record a denial.
     */
    public boolean grantsAnyWithPrefix(Permission permission) {
        return rulesFor(permission.resource())
                .underPrefix(permission.name())
                .anyMatch(rule -> rule.access().includes(permission.access()));
    }

    /**
     * Returns whether warn mode allows a request that lacks a permission, and if so, records the
     * missing permission. Warn mode never allows ACL management. If it did, any caller could create
     * a token whose permissions would remain after ACLs are enforced.
     */
    private boolean allowWithWarning(Permission permission, boolean prefix) {
        if (warnModeAccessor.isEmpty() || permission.resource() == Resource.ACL) {
            return false;
        }
        AclDenials.record(warnModeAccessor, permission, prefix, false);
        return true;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return this == other
                || (other instanceof CompiledPolicy rules
                        && hashCode() == rules.hashCode()
                        && warnModeAccessor.equals(rules.warnModeAccessor)
                        && resources.equals(rules.resources));
    }

    @Override
    public int hashCode() {
        int result = hash;
        if (result == 0) {
            result = 31 * resources.hashCode() + warnModeAccessor.hashCode();
            hash = result;
        }
        return result;
    }

    private record ResourceRules(Map<String, Rule> exact, NavigableMap<String, Rule> prefixes) {
        ResourceRules() {
            this(new HashMap<>(), new TreeMap<>());
        }

        void add(Rule rule) {
            (rule.prefix() ? prefixes : exact).merge(rule.name(), rule, ResourceRules::stronger);
        }

        private static Rule stronger(Rule a, Rule b) {
            boolean first =
                    a.access() == AccessLevel.DENY
                            || (b.access() != AccessLevel.DENY && a.access().includes(b.access()));
            return first ? a : b;
        }

        Rule of(String name) {
            Rule rule = exact.get(name);
            return rule == null ? longestPrefixRule(name) : rule;
        }

        /**
         * Returns the prefix rule with the longest prefix that matches the name. There is always a
         * match, because every resource has a rule for the empty prefix.
         */
        private Rule longestPrefixRule(String name) {
            Rule candidate = prefixes.floorEntry(name).getValue();
            while (!name.startsWith(candidate.name())) {
                // The candidate does not match. Any prefix that matches the name is also a prefix
                // of the candidate, so continue the search from the common prefix of the name and
                // the candidate.
                candidate =
                        prefixes.floorEntry(Strings.commonPrefix(name, candidate.name()))
                                .getValue();
            }
            return candidate;
        }

        /** Returns all rules that can apply to names with this prefix. */
        Stream<Rule> underPrefix(String prefix) {
            return Stream.of(
                            Stream.of(longestPrefixRule(prefix)),
                            prefixes.tailMap(prefix).values().stream()
                                    .takeWhile(rule -> rule.name().startsWith(prefix)),
                            exact.values().stream().filter(rule -> rule.name().startsWith(prefix)))
                    .flatMap(rules -> rules);
        }
    }
}
