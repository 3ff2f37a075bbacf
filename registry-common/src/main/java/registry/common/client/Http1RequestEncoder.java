package registry.common.client;

import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Encodes the request line and headers of an HTTP/1.1 request (RFC 9112). It rejects input that could inject another
 * header or request. The error messages are modeled on those of Go's HTTP client.
 */
public final class Http1RequestEncoder {
    private static final Pattern TOKEN = Pattern.compile("[!#$%&'*+.^_`|~0-9A-Za-z-]+");
    private static final Pattern TARGET = Pattern.compile("[^\\x00-\\x20\\x7f]+");
    private static final Pattern VALUE = Pattern.compile("[^\\x00-\\x08\\x0a-\\x1f\\x7f]*");

    private final StringBuilder text = new StringBuilder(256);

    /**
     * Starts a request.
     *
     * @param target the percent-encoded request target
     */
    public Http1RequestEncoder(String method, String target) throws ProtocolException {
        require(TOKEN, method, "invalid method \"" + printable(method) + '"');
        require(TARGET, target, "request URL contains a space or a control character");
        text.append(method).append(' ').append(target).append(" HTTP/1.1\r\n");
    }

    /**
     * Adds a header unless the value is null. Surrounding whitespace is removed, because values that are read from
     * files often end with a newline.
     */
    public Http1RequestEncoder add(String name, @Nullable String value) throws ProtocolException {
        if (value != null) {
            require(TOKEN, name, "invalid header field name \"" + printable(name) + '"');
            String line = value.strip();
            require(VALUE, line, "invalid header field value for \"" + name + '"');
            text.append(name).append(": ").append(line).append("\r\n");
        }
        return this;
    }

    public Http1RequestEncoder addAll(Map<String, List<String>> headers) throws ProtocolException {
        for (Map.Entry<String, List<String>> field : headers.entrySet()) {
            for (String value : field.getValue()) {
                add(field.getKey(), value);
            }
        }
        return this;
    }

    public byte[] toBytes() {
        return (text + "\r\n").getBytes(StandardCharsets.UTF_8);
    }

    private static void require(Pattern allowed, String text, String message) throws ProtocolException {
        if (!allowed.matcher(text).matches()) {
            throw new ProtocolException("net/http: " + message);
        }
    }

    private static String printable(String text) {
        return text.replaceAll("\\p{Cntrl}", "?");
    }
}
