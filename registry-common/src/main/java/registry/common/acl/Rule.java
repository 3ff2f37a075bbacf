package registry.common.acl;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.hcl.HclParser;

/**
 * One rule of an ACL policy.
 *
 * @param prefix whether the rule applies to all names that start with {@code name}
 * @param name the name or prefix that the rule applies to. For a resource type that has no names,
 *     such as {@code operator}, {@code name} is empty and {@code prefix} is true.
 */
public record Rule(Resource resource, boolean prefix, String name, AccessLevel access) {
    private static final String PREFIX = "_prefix";

    /**
     * The Consul resources that are not supported. Their rules are validated but have no effect.
     */
    private static final Set<String> UNSUPPORTED_RESOURCES = Set.of("mesh", "peering");

    /**
     * Parses and validates the rules of a policy before it is stored.
     *
     * @param text the rules in HCL or JSON; may be empty
     * @throws ApiException for the first syntax error, unknown name or invalid access level
     */
    public static List<Rule> parse(String text) {
        return parse(
                text,
                onUnknown -> {
                    throw parseError("unknown name \"" + onUnknown + '"');
                });
    }

    /**
     * Parses rules like {@link #parse(String)}, but passes unknown names to {@code onUnknown}
     * instead of failing. Consul ignores such names.
     */
    static List<Rule> parse(String text, Consumer<String> onUnknown) {
        var reader = new Reader(onUnknown);
        tree(text).properties().forEach(field -> reader.add(field.getKey(), field.getValue()));
        return List.copyOf(reader.rules);
    }

    private static JsonNode tree(String text) {
        try {
            return text.stripLeading().startsWith("{")
                    ? Json.tree(text.getBytes(StandardCharsets.UTF_8))
                    : HclParser.parse(text);
        } catch (HclParser.SyntaxException e) {
            throw parseError("At %d:%d: %s".formatted(e.line(), e.column(), e.getMessage()));
        } catch (UncheckedIOException e) {
            throw parseError(String.valueOf(e.getCause()).lines().findFirst().orElse(""));
        }
    }

    private static ApiException parseError(String reason) {
        return ApiException.rejected("Failed to parse ACL rules: " + reason);
    }

    @Override
    public String toString() {
        return resource.isNamed()
                ? "%s%s %s { policy = \"%s\" }"
                        .formatted(resource, prefix ? PREFIX : "", quotedName(), access)
                : "%s = \"%s\"".formatted(resource, access);
    }

    /** Quotes the name for HCL, in which an interpolation would hide the closing quote. */
    private String quotedName() {
        return TextNode.valueOf(name).toString().replace("${", "\\u0024{");
    }

    private record Reader(List<Rule> rules, Consumer<String> unknown) {
        Reader(Consumer<String> unknown) {
            this(new ArrayList<>(), unknown);
        }

        void add(String keyword, JsonNode value) {
            boolean prefix = keyword.endsWith(PREFIX);
            String kind =
                    prefix ? keyword.substring(0, keyword.length() - PREFIX.length()) : keyword;
            Resource resource = Resource.of(kind).orElse(null);
            if (UNSUPPORTED_RESOURCES.contains(keyword)) {
                access(Resource.OPERATOR, "", value);
            } else if (resource == null || (prefix && !resource.isNamed())) {
                unknown.accept(keyword);
            } else if (!resource.isNamed()) {
                rules.add(new Rule(resource, true, "", access(resource, "", value)));
            } else {
                for (JsonNode named : objects(keyword, value)) {
                    for (var block : named.properties()) {
                        for (JsonNode rule : objects(keyword, block.getValue())) {
                            AccessLevel access = granted(resource, block.getKey(), rule);
                            rules.add(new Rule(resource, prefix, block.getKey(), access));
                        }
                    }
                }
            }
        }

        /**
         * Returns a value as a list of objects. JSON and repeated HCL blocks can produce an array
         * in place of a single object.
         */
        private static Iterable<JsonNode> objects(String keyword, JsonNode value) {
            Iterable<JsonNode> objects = value.isArray() ? value : List.of(value);
            for (JsonNode object : objects) {
                if (!object.isObject()) {
                    throw parseError("expected %s \"NAME\" { policy = \"…\" }".formatted(keyword));
                }
            }
            return objects;
        }

        private AccessLevel granted(Resource resource, String name, JsonNode rule) {
            for (var field : rule.properties()) {
                switch (field.getKey()) {
                    case "policy" -> {}
                    // Intentions are not supported. The value is validated but has no effect.
                    case "intentions" -> access(resource, name, field.getValue());
                    default -> unknown.accept(field.getKey());
                }
            }
            return access(resource, name, rule.path("policy"));
        }

        private static AccessLevel access(Resource resource, String name, JsonNode value) {
            String keyword = value.asText();
            AccessLevel access = AccessLevel.of(keyword).orElse(null);
            if (access == null || (access == AccessLevel.LIST && resource != Resource.KEY)) {
                throw ApiException.rejected(
                        "Invalid %s policy: \"%s\"%s; expected read, write%s or deny",
                        resource,
                        keyword,
                        resource.isNamed() ? " for \"" + name + '"' : "",
                        resource == Resource.KEY ? ", list" : "");
            }
            return access;
        }
    }

    /** Returns the rules that grant an access level to every resource. */
    public static List<Rule> everywhere(AccessLevel access) {
        return Arrays.stream(Resource.values())
                .map(resource -> new Rule(resource, true, "", access))
                .toList();
    }
}
