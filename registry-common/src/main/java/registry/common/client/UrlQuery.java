package registry.common.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.common.net.PercentEncoding;

/**
 * Builds a query string as Go's {@code url.Values} does: parameters are sorted by name, and an empty value is written
 * as {@code name=}.
 */
public final class UrlQuery {
    private final TreeMap<String, List<String>> values = new TreeMap<>();

    public UrlQuery add(String name, String value) {
        values.computeIfAbsent(name, _ -> new ArrayList<>()).add(value);
        return this;
    }

    /** Adds a parameter unless its value is empty. */
    public UrlQuery addIfNotEmpty(String name, String value) {
        return value.isEmpty() ? this : add(name, value);
    }

    public UrlQuery addIf(boolean condition, String name, String value) {
        return condition ? add(name, value) : this;
    }

    public boolean has(String name) {
        return values.containsKey(name);
    }

    /** Returns the query with its leading question mark, or an empty string if there are no parameters. */
    public String encoded() {
        var text = new StringBuilder();
        for (Map.Entry<String, List<String>> entry : values.entrySet()) {
            for (String value : entry.getValue()) {
                text.append(text.isEmpty() ? '?' : '&');
                text.append(PercentEncoding.query(entry.getKey())).append('=').append(PercentEncoding.query(value));
            }
        }
        return text.toString();
    }

    /** Returns {@code prefix} followed by the percent-encoded {@code suffix}. */
    public static String path(String prefix, String suffix) {
        return prefix + PercentEncoding.path(suffix);
    }
}
