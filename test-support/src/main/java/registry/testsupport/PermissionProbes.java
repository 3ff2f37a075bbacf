package registry.testsupport;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The ACL policies with which the permission tables test a request.
 *
 * <p>A <em>need</em> is a permission in the form {@code RESOURCE:NAME:ACCESS}, such as {@code key:app/a:write},
 * {@code key_prefix:app/:write} or {@code operator::read}. A comma joins permissions of which any one is enough.
 */
public final class PermissionProbes {
    private static final List<String> NAMED = List.of("agent", "event", "key", "node", "query", "service", "session");
    private static final List<String> UNNAMED = List.of("acl", "keyring", "operator");

    /** The rules that grant every permission. */
    public static final String ALL = allExcept(List.of());

    private PermissionProbes() {}

    private record Grant(String resource, String name, String access) {
        static List<Grant> alternatives(String need) {
            return Stream.of(need.split(","))
                    .map(each -> each.split(":", 3))
                    .map(parts -> new Grant(parts[0], parts[1], parts[2]))
                    .toList();
        }

        String rule() {
            return UNNAMED.contains(resource)
                    ? "%s = \"%s\"\n".formatted(resource, access)
                    : "%s \"%s\" { policy = \"%s\" }\n".formatted(resource, name, access);
        }

        /** Returns each lower access level on the name and, for a prefix, on parts of it. */
        List<Grant> restrictions() {
            List<String> levels = resource.startsWith("key") && !resource.equals("keyring")
                    ? List.of("deny", "read", "list", "write")
                    : List.of("deny", "read", "write");
            var all = new ArrayList<Grant>();
            for (String lower : levels.subList(0, levels.indexOf(access))) {
                all.add(new Grant(resource, name, lower));
                if (resource.endsWith("_prefix")) {
                    all.add(new Grant(resource.replace("_prefix", ""), name + "one", lower));
                    all.add(new Grant(resource, name + "some", lower));
                }
            }
            return all;
        }
    }

    /** Returns policies that grant nothing but the needs, one for each choice of alternatives. */
    public static List<String> sufficient(List<String> needs) {
        List<String> policies = List.of("");
        for (String need : needs) {
            policies = policies.stream()
                    .flatMap(rules -> Grant.alternatives(need).stream().map(grant -> rules + grant.rule()))
                    .toList();
        }
        return policies;
    }

    /**
     * Returns policies that fall short of one need and grant everything else, so that no other check can hide a missing
     * one. The keys are the restricting rules, for failure messages.
     */
    public static Map<String, String> insufficient(List<String> needs) {
        var policies = new LinkedHashMap<String, String>();
        for (String need : needs) {
            List<Grant> alternatives = Grant.alternatives(need);
            for (Grant tested : alternatives) {
                for (Grant restriction : tested.restrictions()) {
                    List<Grant> restrictions = alternatives.stream()
                            .map(each -> each.equals(tested)
                                    ? restriction
                                    : each.restrictions().getFirst())
                            .toList();
                    policies.put(rules(restrictions.stream()).strip(), allExcept(restrictions));
                }
            }
        }
        return policies;
    }

    private static String allExcept(List<Grant> restrictions) {
        Stream<Grant> others = Stream.concat(NAMED.stream().map(each -> each + "_prefix"), UNNAMED.stream())
                .filter(resource -> restrictions.stream()
                        .noneMatch(each ->
                                each.resource().equals(resource) && each.name().isEmpty()))
                .map(resource -> new Grant(resource, "", "write"));
        return rules(Stream.concat(others, restrictions.stream()));
    }

    private static String rules(Stream<Grant> grants) {
        return grants.map(Grant::rule).collect(Collectors.joining());
    }
}
