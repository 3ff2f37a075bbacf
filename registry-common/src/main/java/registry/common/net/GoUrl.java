package registry.common.net;

import java.net.IDN;
import java.net.URI;
import java.util.ArrayDeque;
import java.util.Base64;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A URL that is parsed as Go's {@code net/url} package parses it, and written in requests as Go's HTTP client writes
 * it. Go accepts URLs that {@link URI} rejects or misreads, such as {@code http://[127.0.0.1]/} and
 * {@code http://:8500/}. Go also allows any printable character in the path and query.
 *
 * @param scheme the scheme in lower case, or an empty string for a relative reference
 * @param userInfo the user information as it was written, or null
 * @param authority the host and port as they were written, or an empty string
 * @param path the percent-encoded path, which may be empty
 * @param query the query as it was written, without the question mark, or null
 */
public record GoUrl(
        String scheme,
        @Nullable String userInfo,
        String authority,
        String path,
        @Nullable String query) {
    /** The components of a URL. See RFC 3986, appendix B. */
    private static final Pattern PARTS =
            Pattern.compile("(?s)(?:(?<scheme>[a-zA-Z][a-zA-Z0-9+.-]*):)?(?://(?<authority>[^/?#]*))?"
                    + "(?<path>[^?#]*)(?:\\?(?<query>[^#]*))?(?:#.*)?");

    /**
     * The maximum length of the host and port. Valid host names have at most 253 characters. The limit also bounds the
     * cost of IDN encoding.
     */
    private static final int MAX_HOST_LENGTH = 300;

    private static final Pattern HOST =
            Pattern.compile("(?<host>\\[[^]]*]|[^:\\[]*|[^\\[]*(?=:))(?::(?<port>[0-9]*))?");

    /**
     * The pattern that matches the password in a URL, even if the password contains an unescaped slash. Digits that are
     * directly followed by a slash are treated as a port, not as the start of a password. For example,
     * {@code host:8500/path@x} has no password.
     */
    private static final Pattern PASSWORD =
            Pattern.compile("(?s)^((?:[^/:]*://)?+[^/?#:]*:)(?:[^/?#]*|(?![0-9]+[/?#]).*)@");

    private static final Pattern BAD_ESCAPE = Pattern.compile("%(?![0-9a-fA-F]{2}).{0,2}");
    private static final Pattern NOT_IN_HOST = Pattern.compile("[ {}|^\\\\`/?#@\\x00-\\x1f]");
    private static final String ALLOWED_IN_PATHS = PercentEncoding.IN_PATHS + "!'()*[]%";

    /**
     * Parses a URL or a relative reference.
     *
     * @throws IllegalArgumentException if the URL is invalid. The message contains neither the password nor the query.
     */
    public static GoUrl parse(String text) {
        Matcher parts = PARTS.matcher(text);
        if (!parts.matches() || text.chars().anyMatch(c -> c < ' ' || c == 0x7f)) {
            throw parseError(text, "invalid control character in URL");
        }
        String scheme = Objects.requireNonNullElse(parts.group("scheme"), "").toLowerCase(Locale.ROOT);
        String authority = Objects.requireNonNullElse(parts.group("authority"), "");
        String path = parts.group("path");
        if (scheme.isEmpty() && authority.isEmpty() && path.split("/", 2)[0].contains(":")) {
            throw parseError(text, "missing scheme, such as http://");
        }
        int at = authority.lastIndexOf('@');
        String user = at < 0 ? null : authority.substring(0, at);
        String host = authority.substring(at + 1).replaceFirst(":$", "");
        if (host.length() > MAX_HOST_LENGTH
                || !HOST.matcher(host).matches()
                || NOT_IN_HOST.matcher(host).find()) {
            throw parseError(text, "invalid host or port");
        }
        Matcher bad = BAD_ESCAPE.matcher(path);
        if (bad.find()) {
            throw parseError(text, "invalid URL escape \"" + bad.group() + '"');
        }
        if (user != null && BAD_ESCAPE.matcher(user).find()) {
            throw parseError(text, "invalid URL escape in user or password");
        }
        return new GoUrl(scheme, user, host, escaped(path), parts.group("query"));
    }

    private static IllegalArgumentException parseError(String text, String reason) {
        String quoted = withoutSecrets(text).replace("\\", "\\\\").replace("\"", "\\\"");
        return new IllegalArgumentException("parse \"%s\": %s".formatted(quoted, reason));
    }

    /**
     * Returns the percent-encoded form of a path. A path that contains only allowed characters is returned unchanged.
     * Any other path is decoded and then encoded again.
     */
    private static String escaped(String path) {
        return path.chars().allMatch(c -> PercentEncoding.isPlain(c, ALLOWED_IN_PATHS))
                ? path
                : PercentEncoding.encode(unescaped(path), PercentEncoding.IN_PATHS);
    }

    private static byte[] unescaped(String text) {
        return Objects.requireNonNull(
                PercentEncoding.decode(text), "invalid percent-encoding in a URL that was already validated");
    }

    /** Returns the URL with its password replaced by {@code ***}, for use in messages. */
    public static String withoutPassword(String url) {
        return PASSWORD.matcher(url).replaceFirst("$1***@");
    }

    /**
     * Returns the URL {@linkplain #withoutPassword without its password} and without its query, which may hold a key.
     */
    public static String withoutSecrets(String url) {
        return withoutPassword(url).split("\\?", 2)[0];
    }

    /**
     * Returns the host name or IP address. An IPv6 address is returned without brackets. If the URL has no host, the
     * result is an empty string, which refers to the local host.
     */
    public String host() {
        String host = part("host");
        return host.startsWith("[")
                ? host.substring(1, host.length() - 1).replace("%25", "%")
                : host.chars().allMatch(c -> c < 0x80) ? host : IDN.toASCII(host);
    }

    /** Returns the authority for a {@code Host} header, in which an international name is encoded as Punycode. */
    public String hostHeader() {
        String written = part("host");
        return written.startsWith("[") ? authority : host() + authority.substring(written.length());
    }

    /** Returns the explicit port, or else the default port of the scheme. */
    public int port() {
        String port = part("port");
        if (port.isEmpty()) {
            return switch (scheme) {
                case "https" -> 443;
                case "socks5", "socks5h" -> 1080;
                default -> 80;
            };
        }
        return port.length() > 5 ? Integer.MAX_VALUE : Integer.parseInt(port);
    }

    private String part(String group) {
        Matcher matcher = HOST.matcher(authority);
        String part = matcher.matches() ? matcher.group(group) : null;
        return part == null ? "" : part;
    }

    /** Returns the path and query for the request line. */
    public String target() {
        return (path.isEmpty() ? "/" : path) + (query == null ? "" : "?" + query.replace(" ", "%20"));
    }

    /** Returns the {@code Authorization} header for the URL's user information, or null if the URL has none. */
    public @Nullable String authorization() {
        if (userInfo == null) {
            return null;
        }
        byte[] account = unescaped(userInfo.contains(":") ? userInfo : userInfo + ":");
        return "Basic " + Base64.getEncoder().encodeToString(account);
    }

    /** Resolves the value of a {@code Location} header against this URL. */
    public GoUrl resolve(String location) {
        GoUrl reference = parse(location);
        if (!reference.scheme.isEmpty() || !reference.authority.isEmpty()) {
            return new GoUrl(
                    reference.scheme.isEmpty() ? scheme : reference.scheme,
                    reference.userInfo,
                    reference.authority,
                    reference.path.isEmpty() ? "" : removeDotSegments(reference.path),
                    reference.query);
        }
        if (reference.path.isEmpty()) {
            return new GoUrl(scheme, userInfo, authority, path, reference.query == null ? query : reference.query);
        }
        String merged = reference.path.startsWith("/")
                ? reference.path
                : path.substring(0, path.lastIndexOf('/') + 1) + reference.path;
        return new GoUrl(scheme, userInfo, authority, removeDotSegments(merged), reference.query);
    }

    private static String removeDotSegments(String path) {
        var kept = new ArrayDeque<String>();
        String[] parts = path.split("/", -1);
        for (String part : parts) {
            if (part.equals("..")) {
                kept.pollLast();
            } else if (!part.equals(".")) {
                kept.addLast(part);
            }
        }
        boolean isDirectory = parts[parts.length - 1].matches("\\.\\.?");
        String joined = String.join("/", kept) + (isDirectory ? "/" : "");
        return joined.startsWith("/") ? joined : "/" + joined;
    }

    /** Converts this URL to a {@link URI} without the user information and the query. */
    public URI toUri() {
        String host = host();
        String uriHost = host.isEmpty() ? "localhost" : IpAddresses.bracketIfV6(host);
        String port = part("port").isEmpty() ? "" : ":" + part("port");
        try {
            return URI.create(scheme + "://" + uriHost + port + path);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException("invalid host \"%s\"".formatted(authority), e);
        }
    }
}
