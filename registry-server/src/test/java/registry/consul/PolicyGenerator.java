package registry.consul;

import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Generates the policies of one token, in HCL and JSON. It uses few resources and labels, so that rules often repeat
 * and conflict.
 */
final class PolicyGenerator {
    static final List<String> NAMED_RESOURCES = List.of("key", "service", "agent", "event", "node", "query", "session");
    static final List<String> UNNAMED_RESOURCES = List.of("acl", "keyring", "operator");

    private static final List<String> LABELS =
            List.of("", "", "", "a", "a", "ab", "A", "é", "\\x61", "\\u0061b", "\\xc3\\xa9");
    private static final List<String> UNSUPPORTED_BLOCKS = List.of("namespace", "partition", "identity");

    /** The cases in which the registry is stricter than Consul on purpose. */
    enum Stricter {
        /** The API rejects a name that Consul ignores. An import gives Consul's decisions. */
        UNKNOWN_NAME,
        /** A malformed policy may be unreadable, although Consul applies all or some of it. */
        MALFORMED,
        /**
         * {@code "Deny"} always denies. In Consul, it loses to another rule for the same label, and has no effect on a
         * resource without labels.
         */
        CAPITALIZED_DENY,
        /** The lowest of several capitalized grants applies. In Consul, the first one does. */
        CONFLICTING_CAPITALIZED_GRANTS
    }

    private final Random random;
    private final String mainResource;

    /** Whether the policies have only repetition and nesting, so that no other form hides a bug. */
    private final boolean isPlain;

    private final boolean capitalizesLevels;
    private final Set<Stricter> stricter = EnumSet.noneOf(Stricter.class);
    private final Set<String> stricterResources = new HashSet<>();
    private final Map<String, String> capitalizedGrants = new HashMap<>();
    private boolean isJson;

    PolicyGenerator(Random random) {
        this.random = random;
        mainResource = random.nextBoolean() ? "key" : pick(NAMED_RESOURCES);
        isPlain = oneIn(3);
        capitalizesLevels = !isPlain && random.nextBoolean();
    }

    /** Returns the cases that occur in the policies so far. */
    Set<Stricter> stricter() {
        return stricter;
    }

    /** Returns whether the registry may deny access to a resource that Consul allows. */
    boolean mayBeStricter(String resource) {
        return stricterResources.contains(resource);
    }

    String policy() {
        isJson = random.nextBoolean();
        List<String> items = several(6, () -> isPlain ? rules(mainResource) : item());
        String text = isJson ? object(items) : String.join(pick(List.of("\n", "\r\n", " ")), items);
        return rarely(6) ? damage(text) : text;
    }

    private String item() {
        return switch (random.nextInt(24)) {
            case 0, 1, 2, 3, 4 -> {
                String resource = pick(UNNAMED_RESOURCES);
                yield attribute(resource, oneIn(6) ? empty() : level(resource));
            }
            case 5 -> attribute(pick(List.of("mesh", "peering")), oneIn(2) ? empty() : "\"read\"");
            case 6 ->
                labeled(
                        keyword(withPrefix(pick(UNSUPPORTED_BLOCKS))),
                        () -> object(List.of(rules(mainResource), attribute("x", "1"))));
            case 7 -> assign(keyword(withPrefix(mainResource)), oneIn(2) ? "{}" : "[]");
            case 8 -> oneIn(2) ? unknownName() : rules(mainResource);
            default -> rules(oneIn(5) ? pick(NAMED_RESOURCES) : mainResource);
        };
    }

    private String unknownName() {
        stricter.add(Stricter.UNKNOWN_NAME);
        return oneIn(2)
                ? attribute("comment", pick(List.of("\"x\"", "true", "[1, 2.5]", "{}")))
                : labeled(keyword(pick(List.of("kv_prefix", "acl_prefix"))), () -> body("key"));
    }

    private String rules(String resource) {
        String rules = labeled(keyword(withPrefix(resource)), () -> body(resource));
        if (!Set.of("key", "event").contains(resource) && rules.matches("(?s).*\\bA\\b.*")) {
            // The label "A" may also withhold the name "a", which it does not in Consul.
            stricterResources.add(resource);
        }
        return rules;
    }

    /** Returns labeled blocks in one of the ways to nest them. */
    private String labeled(String keyword, Supplier<String> body) {
        if (!isJson && random.nextBoolean()) {
            return keyword + " " + label() + " " + body.get();
        }
        Supplier<String> labels = () -> object(several(3, () -> assign(label(), oneOrList(body))));
        return assign(keyword, oneOrList(labels));
    }

    private String oneOrList(Supplier<String> object) {
        // Consul rejects these lists in HCL.
        return oneIn(isJson ? 4 : 60) ? several(2, object).toString() : object.get();
    }

    private String body(String resource) {
        var items = new ArrayList<String>();
        do {
            items.add(attribute("policy", level(resource)));
        } while (oneIn(6));
        if (resource.equals("service") && rarely(3)) {
            items.add(attribute("intentions", oneIn(2) ? empty() : "\"write\""));
        }
        if (rarely(12)) {
            String code = isJson ? "\"main = rule { true }\"" : "<<-END\n}\nEND\n  END\n";
            items.addFirst(attribute("sentinel", object(List.of(attribute("code", code)))));
        }
        if (rarely(80)) {
            items.add(unknownName());
        }
        return object(items);
    }

    private String level(String resource) {
        String level = resource.equals("key") && oneIn(5) ? "list" : pick(List.of("read", "write", "deny"));
        if (rarely(200)) {
            return pick(List.of("\"list\"", "\"all\"", "1", "true", "[]", empty()));
        }
        if (!capitalizesLevels || random.nextBoolean()) {
            return quote(level);
        }
        if (level.equals("deny")) {
            stricter.add(Stricter.CAPITALIZED_DENY);
            stricterResources.add(resource);
        } else if (NAMED_RESOURCES.contains(resource)
                && !capitalizedGrants.computeIfAbsent(resource, _ -> level).equals(level)) {
            stricter.add(Stricter.CONFLICTING_CAPITALIZED_GRANTS);
            stricterResources.add(resource);
        }
        return quote(capitalize(level));
    }

    private String empty() {
        return isJson && random.nextBoolean() ? "null" : "\"\"";
    }

    private String label() {
        String label = pick(LABELS);
        return !isJson && label.matches("\\p{L}+") && oneIn(4) ? label : quote(label);
    }

    private String withPrefix(String name) {
        return oneIn(3) ? name : name + "_prefix";
    }

    private String keyword(String name) {
        // Go ignores the difference between these letters and the Kelvin sign or the long s.
        String folded = name.replace('k', '\u212a').replace('s', '\u017f');
        String text = rarely(5) ? capitalize(name) : rarely(30) ? folded : name;
        return isJson || oneIn(10) ? quote(text) : text;
    }

    private String capitalize(String word) {
        int length = random.nextBoolean() ? 1 : word.length();
        return word.substring(0, length).toUpperCase(Locale.ROOT) + word.substring(length);
    }

    private String attribute(String name, String value) {
        return assign(keyword(name), value);
    }

    private String assign(String name, String value) {
        boolean isBlock = value.startsWith("{") && random.nextBoolean();
        return name + (isJson ? ": " : isBlock ? " " : " = ") + value;
    }

    private String object(List<String> items) {
        String separator = isJson ? ", " : pick(List.of(" ", ", ", "\n", " # }\n", " /* } */ "));
        return items.stream().collect(Collectors.joining(separator, "{", rarely(10) ? separator + "}" : "}"));
    }

    /** Removes or repeats a punctuation mark, or inserts another one before it. */
    private String damage(String text) {
        stricter.add(Stricter.MALFORMED);
        String marks = "{}[],";
        int position = random.nextInt(text.length());
        while (position < text.length() - 1 && marks.indexOf(text.charAt(position)) < 0) {
            position++;
        }
        String mark = text.substring(position, position + 1);
        String inserted = marks.charAt(random.nextInt(marks.length())) + mark;
        return text.substring(0, position) + pick(List.of("", mark + mark, inserted)) + text.substring(position + 1);
    }

    private List<String> several(int max, Supplier<String> supplier) {
        return Stream.generate(supplier).limit(1 + random.nextInt(max)).toList();
    }

    private static String quote(String text) {
        return '"' + text + '"';
    }

    /** Decides whether to use an unusual form. */
    private boolean rarely(int count) {
        return !isPlain && oneIn(count);
    }

    private boolean oneIn(int count) {
        return random.nextInt(count) == 0;
    }

    private String pick(List<String> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
