package registry.server.preparedquery;

import com.google.re2j.Matcher;
import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BinaryOperator;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.PreparedQuery;
import registry.api.PreparedQuery.ServiceQuery;
import registry.api.json.Json;
import registry.common.filter.BoundedRegex;
import registry.server.state.Deterministic;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/**
 * A compiled prepared query template. Rendering fills in the template's variables from the query name in the request.
 * To bound the cost, rendering takes linear time, and a template may contain at most {@link #MAX_VARIABLES} variables.
 */
@Deterministic
record QueryTemplate(PreparedQuery query, @Nullable Pattern regex) {
    private static final String ERROR_PREFIX = "failed compiling template: ";
    private static final int MAX_VARIABLES = 256;

    /**
     * Validates and compiles a template.
     *
     * @throws ApiException if the template is invalid or has more than {@code MAX_VARIABLES} variables
     */
    static QueryTemplate compile(PreparedQuery query) {
        String type = query.template().type();
        if (!type.equals(PreparedQuery.Template.NAME_PREFIX_MATCH)) {
            throw ApiException.rejected(ERROR_PREFIX + "Bad Template.Type '" + type + "'");
        }
        var emptyValues = new TemplateInterpolator("", "", "", List.of());
        var variableCount = new AtomicLong();
        walk("", json(query), (path, text) -> {
            variableCount.addAndGet(TemplateInterpolator.count(text));
            try {
                return emptyValues.interpolate(text);
            } catch (IllegalArgumentException e) {
                throw ApiException.rejected(
                        ERROR_PREFIX + "Bad format '%s' in Service%s: %s".formatted(text, path, e.getMessage()));
            }
        });
        if (variableCount.get() > MAX_VARIABLES) {
            throw ApiException.rejected(ERROR_PREFIX + "more than " + MAX_VARIABLES + " template variables");
        }
        return new QueryTemplate(query, regex(query.template().regexp()));
    }

    private static @Nullable Pattern regex(String regexp) {
        if (regexp.isEmpty()) {
            return null;
        }
        try {
            return BoundedRegex.compile(regexp);
        } catch (PatternSyntaxException e) {
            throw ApiException.rejected(ERROR_PREFIX
                    + "Bad Regexp: error parsing regexp: %s: `%s`".formatted(e.getDescription(), e.getPattern()));
        }
    }

    /** Renders the template for {@code name}. The name must start with the template's name, ignoring case. */
    PreparedQuery render(String name) {
        String prefix = query.name();
        var values = new TemplateInterpolator(
                name, prefix, name.substring(Math.min(prefix.length(), name.length())), groups(name));
        JsonNode filled = walk("", json(query), (path, text) -> values.interpolate(text));
        if (query.template().removeEmptyTags()) {
            for (var tags = filled.path("Tags").iterator(); tags.hasNext(); ) {
                if (tags.next().stringValue().isEmpty()) {
                    tags.remove();
                }
            }
        }
        return query.withService(Json.read(Json.write(filled), ServiceQuery.class));
    }

    private static JsonNode json(PreparedQuery query) {
        return Json.mapper().valueToTree(query.service());
    }

    /**
     * Replaces every string in a JSON tree.
     *
     * @param path the location of {@code value}, such as {@code .Tags[0]}
     * @param visitor a function that takes a string's path and value, and returns the new value
     */
    private static JsonNode walk(String path, JsonNode value, BinaryOperator<String> visitor) {
        switch (value) {
            case ObjectNode object ->
                object.properties()
                        .forEach(field -> field.setValue(walk(path + "." + field.getKey(), field.getValue(), visitor)));
            case ArrayNode list -> {
                for (int i = 0; i < list.size(); i++) {
                    list.set(i, walk(path + "[" + i + "]", list.get(i), visitor));
                }
            }
            case StringNode text -> {
                return StringNode.valueOf(visitor.apply(path, text.stringValue()));
            }
            default -> {}
        }
        return value;
    }

    private List<String> groups(String name) {
        List<String> groups = new ArrayList<>();
        Matcher matcher = regex == null ? null : regex.matcher(name);
        if (matcher != null && matcher.find()) {
            for (int i = 0; i <= matcher.groupCount(); i++) {
                String group = matcher.group(i);
                groups.add(group == null ? "" : group);
            }
        }
        return groups;
    }
}
