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

    /** Alternating names and values. */
    private final List<String> pairs;

    private QueryString(List<String> pairs) {
        this.pairs = pairs;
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
        var pairs = new ArrayList<String>(8);
        int index = 0;
        while (index <= raw.length()) {
            int end = raw.indexOf('&', index);
            if (end < 0) {
                end = raw.length();
            }
            if (end > index) {
                if (pairs.size() == 2 * MAX_PARAMETERS) {
                    throw ApiException.badRequest("A URL may have at most %d parameters".formatted(MAX_PARAMETERS));
                }
                int equals = raw.indexOf('=', index, end);
                boolean flag = equals < 0;
                String name = UrlCodec.decodeQuery(raw.substring(index, flag ? end : equals));
                String value = flag ? "" : UrlCodec.decodeQuery(raw.substring(equals + 1, end));
                if (name == null || value == null) {
                    return null;
                }
                pairs.add(name);
                pairs.add(value);
            }
            index = end + 1;
        }
        return new QueryString(pairs);
    }

    /** Returns whether there are no parameters. */
    public boolean isEmpty() {
        return pairs.isEmpty();
    }

    public boolean has(String name) {
        return find(name) >= 0;
    }

    /** Returns the first value of a parameter, or an empty string if it is absent. */
    public String first(String name) {
        int index = find(name);
        return index < 0 ? "" : pairs.get(index + 1);
    }

    /** Returns all values of a parameter, or an empty list if it is absent. */
    public List<String> all(String name) {
        if (find(name) < 0) {
            return List.of();
        }
        var values = new ArrayList<String>();
        for (int index = 0; index < pairs.size(); index += 2) {
            if (pairs.get(index).equals(name)) {
                values.add(pairs.get(index + 1));
            }
        }
        return List.copyOf(values);
    }

    /** Returns the distinct parameter names in the order of their first occurrence. */
    public Set<String> names() {
        var names = new LinkedHashSet<String>();
        for (int index = 0; index < pairs.size(); index += 2) {
            names.add(pairs.get(index));
        }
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
        var remaining = new ArrayList<String>(pairs.size());
        for (int index = 0; index < pairs.size(); index += 2) {
            if (!List.of(names).contains(pairs.get(index))) {
                remaining.addAll(pairs.subList(index, index + 2));
            }
        }
        return new QueryString(remaining);
    }

    /** Returns the parameters sorted by name and percent-encoded, such as {@code acquire=x&cas=1}. */
    public String encoded() {
        var sorted = new UrlQuery();
        for (int index = 0; index < pairs.size(); index += 2) {
            sorted.add(pairs.get(index), pairs.get(index + 1));
        }
        return sorted.encoded().replaceFirst("[?]", "");
    }

    private int find(String name) {
        for (int index = 0; index < pairs.size(); index += 2) {
            if (pairs.get(index).equals(name)) {
                return index;
            }
        }
        return -1;
    }
}
