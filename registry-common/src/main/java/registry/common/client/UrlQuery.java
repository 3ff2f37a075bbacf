package registry.common.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.common.net.PercentEncoding;

/**
 * The query of a request, in the order and spelling of Go's url.Values: sorted by name, {@code
 * name=} for no value.
 */
public final class UrlQuery {
    private final TreeMap<String, List<String>> values = new TreeMap<>();

    public UrlQuery add(String name, String value) {
        values.computeIfAbsent(name, unused -> new ArrayList<>()).add(value);
        return this;
    }

    /** Nothing is added for an empty value. */
    public UrlQuery addGiven(String name, String value) {
        return value.isEmpty() ? this : add(name, value);
    }

    public UrlQuery addIf(boolean condition, String name, String value) {
        return condition ? add(name, value) : this;
    }

    /** Behind the path: empty, or with its question mark. */
    public String encoded() {
        var text = new StringBuilder();
        for (Map.Entry<String, List<String>> entry : values.entrySet()) {
            for (String value : entry.getValue()) {
                text.append(text.isEmpty() ? '?' : '&');
                text.append(PercentEncoding.query(entry.getKey()))
                        .append('=')
                        .append(PercentEncoding.query(value));
            }
        }
        return text.toString();
    }

    /** A path with {@code tail} behind it, each byte escaped that a path may not have. */
    public static String path(String head, String tail) {
        return head + PercentEncoding.path(tail);
    }
}
