package registry.common.acl;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.Collection;
import java.util.EnumMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.json.Strings;
import registry.common.util.Sha256;

/**
 * The combined rules of a set of ACL policies. Instances are immutable. Equal instances make the same decisions, so
 * their tokens can share cached responses.
 *
 * <p>An exact match takes precedence, followed by the longest matching prefix, and then the default policy. Among rules
 * for the same name or prefix, {@link Rule#overrides} decides.
 *
 * <p>If a resource {@linkplain Resource#ignoresCase ignores case}, the rules are evaluated twice, as written and with
 * all names in lowercase, and the lower access applies. Another spelling of a name therefore neither evades a rule nor
 * gains access from one.
 */
public final class CompiledPolicy {
    public static final List<Rule> EVERYTHING = Rule.everywhere(AccessLevel.WRITE);

    public static final CompiledPolicy ALL = of(EVERYTHING, false);

    /** The rules for each resource type, indexed by {@code Resource.ordinal()}. */
    private final List<ResourceRules> resources;

    /** The rules by lowercase name, for each resource type that ignores case. */
    private final Map<Resource, ResourceRules> foldedResources;

    /**
     * The accessor ID of the token whose missing permissions are recorded in {@linkplain #isWarnMode warn mode}. The ID
     * is empty if permissions are enforced.
     */
    private final String warnModeAccessor;

    /** Keeps the source interned. Null if the rules were not compiled from policy texts. */
    private final @Nullable PolicySource source;

    /** The cached result of {@link #fingerprint}, or null if it has not been computed. */
    private @Nullable String fingerprint;

    /** Creates a view of a token's rules in warn mode. */
    private CompiledPolicy(CompiledPolicy enforced, String warnModeAccessor) {
        this.warnModeAccessor = warnModeAccessor;
        resources = enforced.resources;
        foldedResources = enforced.foldedResources;
        source = enforced.source;
        fingerprint = enforced.fingerprint() + warnModeAccessor;
    }

    private CompiledPolicy(Collection<Rule> rules, boolean allowByDefault, @Nullable PolicySource source) {
        this.source = source;
        warnModeAccessor = "";
        AccessLevel defaultAccess = allowByDefault ? AccessLevel.WRITE : AccessLevel.DENY;
        resources = Arrays.stream(Resource.values())
                .map(resource -> new ResourceRules())
                .toList();
        rules.forEach(rule -> rulesFor(rule.resource()).add(rule));
        foldedResources = new EnumMap<>(Resource.class);
        for (Resource resource : Resource.values()) {
            // Managing ACLs always requires an explicit rule, even if the default policy is allow.
            AccessLevel access = resource == Resource.ACL ? AccessLevel.DENY : defaultAccess;
            rulesFor(resource).prefixes().putIfAbsent("", new Rule(resource, true, "", access));
            if (resource.ignoresCase()) {
                foldedResources.put(resource, rulesFor(resource).folded());
            }
        }
    }

    /**
     * Compiles a set of rules.
     *
     * @param allowByDefault whether to allow access that no rule covers. The {@code acl} resource always requires an
     *     explicit rule.
     */
    public static CompiledPolicy of(Collection<Rule> rules, boolean allowByDefault) {
        return new CompiledPolicy(rules, allowByDefault, null);
    }

    static CompiledPolicy of(ResolvedToken token) {
        boolean allowByDefault = token.defaultPolicy() == DefaultPolicy.ALLOW;
        CompiledPolicy enforced =
                PolicySource.of(token.policies(), allowByDefault).compiled();
        return token.defaultPolicy() == DefaultPolicy.WARN && !enforced.equals(ALL)
                ? new CompiledPolicy(enforced, token.accessorId())
                : enforced;
    }

    static CompiledPolicy compile(PolicySource source) {
        List<Rule> rules =
                source.texts().stream().flatMap(text -> text.rules().stream()).toList();
        return new CompiledPolicy(rules, source.allowByDefault(), source);
    }

    private ResourceRules rulesFor(Resource resource) {
        return resources.get(resource.ordinal());
    }

    /** Returns whether a permission is allowed. {@linkplain #isWarnMode Warn mode} records a missing one. */
    public boolean allows(Permission permission) {
        return grants(permission) || allowWithWarning(permission, false);
    }

    /** Returns whether the rules grant a permission, ignoring warn mode. Does not record a denial. */
    public boolean grants(Permission permission) {
        return decidingRule(permission).access().includes(permission.access());
    }

    /**
     * Returns the rule that grants or denies a permission. The default policy is represented as a rule with an empty
     * prefix.
     */
    public Rule decidingRule(Permission permission) {
        Rule rule = rulesFor(permission.resource()).of(permission.name());
        ResourceRules folded = foldedResources.get(permission.resource());
        Rule inAnyCase = folded == null ? rule : folded.of(fold(permission.name()));
        return inAnyCase.access().includes(rule.access()) ? rule : inAnyCase;
    }

    /** Returns a name in lowercase. A final sigma is replaced, so that a prefix of the name remains a prefix. */
    private static String fold(String name) {
        return name.toLowerCase(Locale.ROOT).replace('ς', 'σ');
    }

    /**
     * Returns whether a permission is allowed for all names that start with {@code permission.name()}. In warn mode, a
     * missing permission is recorded and then allowed, except for ACL management.
     */
    public boolean allowsPrefix(Permission permission) {
        Predicate<Rule> withholds = rule -> !rule.access().includes(permission.access());
        ResourceRules folded = foldedResources.get(permission.resource());
        boolean isWithheld = rulesFor(permission.resource()).anyUnderPrefix(permission.name(), withholds)
                || (folded != null && folded.anyUnderPrefix(fold(permission.name()), withholds));
        return !isWithheld || allowWithWarning(permission, true);
    }

    /**
     * Returns whether this policy is in warn mode. In that mode, a missing permission is recorded but not enforced,
     * unless it is a permission on the {@code acl} resource.
     */
    public boolean isWarnMode() {
        return !warnModeAccessor.isEmpty();
    }

    /**
     * Returns whether the rules grant a permission for at least one name that starts with {@code permission.name()}.
     * Compares names only as written, and does not record a denial.
     */
    public boolean grantsAnyWithPrefix(Permission permission) {
        return rulesFor(permission.resource())
                .anyUnderPrefix(permission.name(), rule -> rule.access().includes(permission.access()));
    }

    /** Returns whether an enforced rule denies a particular name or nonempty prefix of a resource. */
    public boolean hidesSome(Resource resource) {
        return !isWarnMode()
                && rulesFor(resource)
                        .anyUnderPrefix(
                                "",
                                rule -> rule.access() == AccessLevel.DENY
                                        && !rule.name().isEmpty());
    }

    /**
     * Returns whether warn mode allows a request that lacks a permission, and if so, records the missing permission.
     * Warn mode never allows ACL management. If it did, any caller could create a token whose permissions would remain
     * after ACLs are enforced.
     */
    private boolean allowWithWarning(Permission permission, boolean prefix) {
        if (!isWarnMode() || permission.resource() == Resource.ACL) {
            return false;
        }
        AclDenials.recordAndWarn(warnModeAccessor, permission, prefix);
        return true;
    }

    /**
     * Returns a short string that is equal exactly for equal instances: the SHA-256 digest of the rules, followed by
     * the accessor ID in warn mode. Use it in cache keys, where this instance would keep the rules of deleted tokens in
     * memory.
     */
    public String fingerprint() {
        String result = fingerprint;
        if (result == null) {
            MessageDigest digest = Sha256.newDigest();
            for (ResourceRules rules : resources) {
                rules.exact().values().forEach(rule -> digest.update(encode(rule)));
                rules.prefixes().values().forEach(rule -> digest.update(encode(rule)));
            }
            result = HexFormat.of().formatHex(digest.digest());
            fingerprint = result;
        }
        return result;
    }

    /** Encodes a rule unambiguously. A charset would replace unpaired surrogates in its name. */
    private static byte[] encode(Rule rule) {
        ByteBuffer bytes = ByteBuffer.allocate(
                        3 + Integer.BYTES + Character.BYTES * rule.name().length())
                .put((byte) rule.resource().ordinal())
                .put((byte) rule.access().ordinal())
                .put((byte) (rule.prefix() ? 1 : 0))
                .putInt(rule.name().length());
        bytes.asCharBuffer().put(rule.name());
        return bytes.array();
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return this == other
                || (other instanceof CompiledPolicy rules && fingerprint().equals(rules.fingerprint()));
    }

    @Override
    public int hashCode() {
        return fingerprint().hashCode();
    }

    private record ResourceRules(NavigableMap<String, Rule> exact, NavigableMap<String, Rule> prefixes) {
        ResourceRules() {
            this(new TreeMap<>(), new TreeMap<>());
        }

        void add(Rule rule) {
            (rule.prefix() ? prefixes : exact).merge(rule.name(), rule, ResourceRules::stronger);
        }

        private static Rule stronger(Rule a, Rule b) {
            return a.overrides(b) ? a : b;
        }

        /** Returns the rules by lowercase name. */
        ResourceRules folded() {
            return new ResourceRules(folded(exact), folded(prefixes));
        }

        private static NavigableMap<String, Rule> folded(NavigableMap<String, Rule> rules) {
            if (rules.keySet().stream().allMatch(name -> fold(name).equals(name))) {
                return rules;
            }
            var folded = new TreeMap<String, Rule>();
            // Only the access level may decide, because the fingerprint omits Rule.capitalized.
            rules.forEach((name, rule) -> folded.merge(
                    fold(name),
                    rule,
                    (a, b) -> a.access() == AccessLevel.DENY
                                    || (b.access() != AccessLevel.DENY
                                            && a.access().includes(b.access()))
                            ? a
                            : b));
            return folded;
        }

        Rule of(String name) {
            Rule rule = exact.get(name);
            return rule == null ? longestPrefixRule(name) : rule;
        }

        /**
         * Returns the prefix rule with the longest prefix that matches the name. There is always a match, because every
         * resource has a rule for the empty prefix.
         */
        private Rule longestPrefixRule(String name) {
            Map.Entry<String, Rule> candidate = prefixes.floorEntry(name);
            while (!name.startsWith(candidate.getKey())) {
                // The candidate does not match. Any prefix that matches the name is also a prefix of the candidate, so
                // continue the search from the common prefix of the name and the candidate.
                candidate = prefixes.floorEntry(Strings.commonPrefix(name, candidate.getKey()));
            }
            return candidate.getValue();
        }

        /** Returns whether any rule that can apply to names with this prefix passes the test. */
        boolean anyUnderPrefix(String prefix, Predicate<Rule> test) {
            return test.test(longestPrefixRule(prefix))
                    || anyStartingWith(prefixes, prefix, test)
                    || anyStartingWith(exact, prefix, test);
        }

        private static boolean anyStartingWith(NavigableMap<String, Rule> rules, String prefix, Predicate<Rule> test) {
            // A stream would first count all entries of the tail map.
            for (Map.Entry<String, Rule> entry : rules.tailMap(prefix).entrySet()) {
                if (!entry.getKey().startsWith(prefix)) {
                    break;
                }
                if (test.test(entry.getValue())) {
                    return true;
                }
            }
            return false;
        }
    }
}
