package registry.agent.http.route;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.client.UrlQuery;

/**
 * The parameters of a URL, in their order; a name may come more than once, a flag has the value "".
 */
public final class QueryString {
    static final QueryString EMPTY = new QueryString(List.of());

    /** Each look-up goes through all of them. */
    private static final int MOST = 1_000;

    /** Name, value, name, value, … */
    private final List<String> pairs;

    private QueryString(List<String> pairs) {
        this.pairs = pairs;
    }

    /**
     * The parameters of the text behind the question mark; null when its percent-encoding is
     * broken.
     *
     * @throws ApiException when there are too many
     */
    public static @Nullable QueryString parse(@Nullable String raw) {
        if (raw == null || raw.isEmpty()) {
            return EMPTY;
        }
        var pairs = new ArrayList<String>(8);
        int at = 0;
        while (at <= raw.length()) {
            int end = raw.indexOf('&', at);
            if (end < 0) {
                end = raw.length();
            }
            if (end > at) {
                if (pairs.size() == 2 * MOST) {
                    throw ApiException.badRequest(
                            "A URL may have at most %d parameters".formatted(MOST));
                }
                int equals = raw.indexOf('=', at, end);
                boolean flag = equals < 0;
                String name = UrlCodec.decodeQuery(raw.substring(at, flag ? end : equals));
                String value = flag ? "" : UrlCodec.decodeQuery(raw.substring(equals + 1, end));
                if (name == null || value == null) {
                    return null;
                }
                pairs.add(name);
                pairs.add(value);
            }
            at = end + 1;
        }
        return new QueryString(pairs);
    }

    public boolean has(String name) {
        return find(name) >= 0;
    }

    /** The first value of a parameter; empty text when it is absent. */
    public String first(String name) {
        int at = find(name);
        return at < 0 ? "" : pairs.get(at + 1);
    }

    /** All values of a parameter; empty when it is absent. */
    public List<String> all(String name) {
        if (find(name) < 0) {
            return List.of();
        }
        var values = new ArrayList<String>();
        for (int at = 0; at < pairs.size(); at += 2) {
            if (pairs.get(at).equals(name)) {
                values.add(pairs.get(at + 1));
            }
        }
        return List.copyOf(values);
    }

    /** Those of these parameters that are there, with all their values. */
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

    /** The same parameters but for some. */
    public QueryString without(String... names) {
        var left = new ArrayList<String>(pairs.size());
        for (int at = 0; at < pairs.size(); at += 2) {
            if (!List.of(names).contains(pairs.get(at))) {
                left.addAll(pairs.subList(at, at + 2));
            }
        }
        return new QueryString(left);
    }

    /**
     * All parameters, sorted by name and encoded, as messages quote them: {@code acquire=x&cas=1}.
     */
    public String encoded() {
        var sorted = new UrlQuery();
        for (int at = 0; at < pairs.size(); at += 2) {
            sorted.add(pairs.get(at), pairs.get(at + 1));
        }
        return sorted.encoded().replaceFirst("[?]", "");
    }

    private int find(String name) {
        for (int at = 0; at < pairs.size(); at += 2) {
            if (pairs.get(at).equals(name)) {
                return at;
            }
        }
        return -1;
    }
}
