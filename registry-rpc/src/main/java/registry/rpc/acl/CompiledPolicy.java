package registry.rpc.acl;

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
 * What a set of policies allows. Immutable. Equal rules give equal decisions, so answers may be
 * shared by their tokens.
 *
 * <p>The rule of exactly that name decides, else that of the longest prefix, else the default. Of
 * several rules about the same name or prefix DENY wins, then the larger access.
 */
public final class CompiledPolicy {
    public static final List<Rule> EVERYTHING = Rule.everywhere(AccessLevel.WRITE);

    public static final CompiledPolicy ALL = of(EVERYTHING, false);

    /** By the resources' ordinals. */
    private final List<Names> resources;

    /** The token whose missing rights are noted instead of missed; empty for none. */
    private final String warned;

    /** 0 until it is asked for. */
    private int hash;

    private CompiledPolicy(Collection<Rule> rules, AccessLevel otherwise, String warned) {
        this.warned = warned;
        resources = Arrays.stream(Resource.values()).map(resource -> new Names()).toList();
        rules.forEach(rule -> names(rule.resource()).add(rule));
        for (Resource resource : Resource.values()) {
            // Whoever has no rule about tokens may not manage them, even if all else is allowed.
            AccessLevel access = resource == Resource.ACL ? AccessLevel.DENY : otherwise;
            names(resource).prefixes().putIfAbsent("", new Rule(resource, true, "", access));
        }
    }

    /**
     * @param allowed whether what no rule is about is allowed
     */
    public static CompiledPolicy of(Collection<Rule> rules, boolean allowed) {
        return new CompiledPolicy(rules, allowed ? AccessLevel.WRITE : AccessLevel.DENY, "");
    }

    static CompiledPolicy of(ResolvedToken grant) {
        List<Rule> rules =
                grant.policies().stream()
                        .flatMap(text -> Rule.parse(text, name -> {}).stream())
                        .toList();
        return switch (grant.defaultPolicy()) {
            case ALLOW -> of(rules, true);
            case DENY -> of(rules, false);
            case WARN -> {
                CompiledPolicy enforced = of(rules, false);
                yield enforced.equals(ALL)
                        ? ALL
                        : new CompiledPolicy(rules, AccessLevel.DENY, grant.accessorId());
            }
        };
    }

    private Names names(Resource resource) {
        return resources.get(resource.ordinal());
    }

    public boolean allow(Permission right) {
        return grant(right) || isWarned(right, false);
    }

    /** Whether the rules themselves grant the right; never noted as a refusal. */
    boolean grant(Permission right) {
        return deciding(right).access().includes(right.access());
    }

    /** The rule that grants or denies the right; for the default one about all names. */
    public Rule deciding(Permission right) {
        return names(right.resource()).of(right.name());
    }

    /** Whether the right is granted on every name that begins with the right's. */
    public boolean allowBelow(Permission right) {
        return names(right.resource())
                        .below(right.name())
                        .allMatch(rule -> rule.access().includes(right.access()))
                || isWarned(right, true);
    }

    /** Whether the rules hide nothing yet: what they do not grant is only noted. */
    public boolean isOnlyWarning() {
        return !warned.isEmpty();
    }

    /** Whether the right is granted on some name that begins with the right's; never noted. */
    public boolean grantSomeBelow(Permission right) {
        return names(right.resource())
                .below(right.name())
                .anyMatch(rule -> rule.access().includes(right.access()));
    }

    /** Tokens are never open to all: who makes one now has its rights after the warnings too. */
    private boolean isWarned(Permission right, boolean below) {
        if (warned.isEmpty() || right.resource() == Resource.ACL) {
            return false;
        }
        AclDenials.note(warned, right, below, false);
        return true;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return this == other
                || other instanceof CompiledPolicy rules
                        && hashCode() == rules.hashCode()
                        && warned.equals(rules.warned)
                        && resources.equals(rules.resources);
    }

    @Override
    public int hashCode() {
        int known = hash;
        if (known == 0) {
            known = 31 * resources.hashCode() + warned.hashCode();
            hash = known;
        }
        return known;
    }

    private record Names(Map<String, Rule> exact, NavigableMap<String, Rule> prefixes) {
        Names() {
            this(new HashMap<>(), new TreeMap<>());
        }

        void add(Rule rule) {
            (rule.prefix() ? prefixes : exact).merge(rule.name(), rule, Names::stronger);
        }

        private static Rule stronger(Rule a, Rule b) {
            boolean first =
                    a.access() == AccessLevel.DENY
                            || b.access() != AccessLevel.DENY && a.access().includes(b.access());
            return first ? a : b;
        }

        Rule of(String name) {
            Rule rule = exact.get(name);
            return rule == null ? covering(name) : rule;
        }

        /** The rule of the longest prefix; the empty one always has a rule. */
        private Rule covering(String name) {
            Rule candidate = prefixes.floorEntry(name).getValue();
            while (!name.startsWith(candidate.name())) {
                // What covers the name is no longer than what the two have in common.
                candidate =
                        prefixes.floorEntry(Strings.commonPrefix(name, candidate.name()))
                                .getValue();
            }
            return candidate;
        }

        /** The rules that decide about names with this prefix. */
        Stream<Rule> below(String prefix) {
            return Stream.of(
                            Stream.of(covering(prefix)),
                            prefixes.tailMap(prefix).values().stream()
                                    .takeWhile(rule -> rule.name().startsWith(prefix)),
                            exact.values().stream().filter(rule -> rule.name().startsWith(prefix)))
                    .flatMap(rules -> rules);
        }
    }
}
