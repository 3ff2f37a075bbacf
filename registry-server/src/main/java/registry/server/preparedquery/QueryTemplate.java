package registry.server.preparedquery;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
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
import registry.rpc.filter.BoundedRegex;
import registry.server.state.Deterministic;

/**
 * A query that is filled in from the name it is asked under. Whatever a template may hold, filling
 * it in takes linear time and makes at most {@link #MAX_PLACES} copies of the name.
 */
@Deterministic
record QueryTemplate(PreparedQuery query, @Nullable Pattern regex) {
    private static final String REFUSED = "failed compiling template: ";
    private static final int MAX_PLACES = 256;

    /**
     * @throws ApiException with Consul's message when it is not a valid template
     */
    static QueryTemplate compile(PreparedQuery query) {
        String type = query.template().type();
        if (!type.equals(PreparedQuery.Template.NAME_PREFIX_MATCH)) {
            throw ApiException.rejected(REFUSED + "Bad Template.Type '" + type + "'");
        }
        var nothing = new TemplateInterpolator("", "", "", List.of());
        var places = new AtomicLong();
        walk(
                "",
                json(query),
                (path, text) -> {
                    places.addAndGet(TemplateInterpolator.count(text));
                    try {
                        return nothing.fill(text);
                    } catch (IllegalArgumentException e) {
                        throw ApiException.rejected(
                                REFUSED
                                        + "Bad format '%s' in Service%s: %s"
                                                .formatted(text, path, e.getMessage()));
                    }
                });
        if (places.get() > MAX_PLACES) {
            throw ApiException.rejected(
                    REFUSED + "more than " + MAX_PLACES + " places to be filled in");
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
            throw ApiException.rejected(
                    REFUSED
                            + "Bad Regexp: error parsing regexp: %s: `%s`"
                                    .formatted(e.getDescription(), e.getPattern()));
        }
    }

    /** The query for {@code name}, which begins with the template's in some case. */
    PreparedQuery fill(String name) {
        String prefix = query.name();
        var values =
                new TemplateInterpolator(
                        name,
                        prefix,
                        name.substring(Math.min(prefix.length(), name.length())),
                        groups(name));
        JsonNode filled = walk("", json(query), (path, text) -> values.fill(text));
        if (query.template().removeEmptyTags()) {
            for (var tags = filled.path("Tags").elements(); tags.hasNext(); ) {
                if (tags.next().textValue().isEmpty()) {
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
     * Puts another text in the place of each one.
     *
     * @param path leads to the value, as in {@code .Tags[0]}
     * @param visitor gets path and text
     */
    private static JsonNode walk(String path, JsonNode value, BinaryOperator<String> visitor) {
        switch (value) {
            case ObjectNode object ->
                    object.properties()
                            .forEach(member ->
                                    member.setValue(
                                            walk(
                                                    path + "." + member.getKey(),
                                                    member.getValue(),
                                                    visitor)));
            case ArrayNode list -> {
                for (int i = 0; i < list.size(); i++) {
                    list.set(i, walk(path + "[" + i + "]", list.get(i), visitor));
                }
            }
            case TextNode text -> {
                return TextNode.valueOf(visitor.apply(path, text.textValue()));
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
