package registry.agent.http.route;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.client.UrlQuery;

/**
 * The immutable, ordered query parameters of a URL. A name can occur more than once, and a parameter without a value
 * has an empty string as its value.
 */
public final class QueryString {
    static final QueryString EMPTY = new QueryString(List.of());

    /** The maximum number of parameters. The number is limited because each lookup is a linear scan. */
    private static final int MAX_PARAMETERS = 1_000;

    private record Parameter(String name, String value) {}

    private final List<Parameter> parameters;

    private QueryString(List<Parameter> parameters) {
        this.parameters = parameters;
    }

    /**
     * Parses a raw query string. A null input is treated as empty. Returns null if the percent-encoding is malformed.
     *
     * @throws ApiException BAD_REQUEST if there are more than 1,000 parameters
     */
    public static @Nullable QueryString parse(@Nullable String raw) {
        if (raw == null || raw.isEmpty()) {
            return EMPTY;
        }
        var parameters = new ArrayList<Parameter>(4);
        int index = 0;
        while (index <= raw.length()) {
            int end = raw.indexOf('&', index);
            if (end < 0) {
                end = raw.length();
            }
            if (end > index) {
                if (parameters.size() == MAX_PARAMETERS) {
                    throw ApiException.badRequest("A URL may have at most %d parameters".formatted(MAX_PARAMETERS));
                }
                int equals = raw.indexOf('=', index, end);
                boolean flag = equals < 0;
                String name = UrlCodec.decodeQuery(raw.substring(index, flag ? end : equals));
                String value = flag ? "" : UrlCodec.decodeQuery(raw.substring(equals + 1, end));
                if (name == null || value == null) {
                    return null;
                }
                parameters.add(new Parameter(name, value));
            }
            index = end + 1;
        }
        return new QueryString(parameters);
    }

    /** Returns whether there are no parameters. */
    public boolean isEmpty() {
        return parameters.isEmpty();
    }

    public boolean has(String name) {
        return find(name) != null;
    }

    /** Returns the first value of a parameter, or an empty string if it is absent. */
    public String first(String name) {
        Parameter found = find(name);
        return found == null ? "" : found.value();
    }

    /** Returns all values of a parameter, or an empty list if it is absent. */
    public List<String> all(String name) {
        if (!has(name)) {
            return List.of();
        }
        return parameters.stream()
                .filter(each -> each.name().equals(name))
                .map(Parameter::value)
                .toList();
    }

    /** Returns the distinct parameter names in the order of their first occurrence. */
    public Set<String> names() {
        var names = new LinkedHashSet<String>();
        parameters.forEach(each -> names.add(each.name()));
        return names;
    }

    /** Returns the values of the given parameters by name, omitting absent parameters. */
    public Map<String, List<String>> only(String... names) {
        Map<String, List<String>> found = Map.of();
        for (String name : names) {
            List<String> values = all(name);
            if (!values.isEmpty()) {
                found = found.isEmpty() ? new TreeMap<>() : found;
                found.put(name, values);
            }
        }
        return found;
    }

    /** Returns a copy without the given parameters. */
    public QueryString without(String... names) {
        List<String> omitted = List.of(names);
        var remaining = new ArrayList<>(parameters);
        remaining.removeIf(each -> omitted.contains(each.name()));
        return new QueryString(remaining);
    }

    /**
     * Returns the parameters sorted by name and percent-encoded, such as {@code ?acquire=x&cas=1}, or an empty string
     * if there are none.
     */
    public String encoded() {
        var sorted = new UrlQuery();
        parameters.forEach(each -> sorted.add(each.name(), each.value()));
        return sorted.encoded();
    }

    private @Nullable Parameter find(String name) {
        for (Parameter parameter : parameters) {
            if (parameter.name().equals(name)) {
                return parameter;
            }
        }
        return null;
    }
}
