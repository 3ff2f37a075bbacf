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
 * A URL as Go reads it and as its HTTP client sends it, which takes more than {@link URI}: {@code
 * http://[127.0.0.1]/}, {@code http://:8500/}, and any character in path and query. Source:
 * pkg.go.dev/net/url, RFC 3986
 *
 * @param scheme in small letters; empty for a reference without one
 * @param userInfo as it was written; null for none
 * @param authority host and port as a {@code Host} header names them; empty for none
 * @param path escaped, and empty when there is none
 * @param query as it was written, without the question mark; null for none
 */
public record GoUrl(
        String scheme,
        @Nullable String userInfo,
        String authority,
        String path,
        @Nullable String query) {
    /** Source: RFC 3986, appendix B */
    private static final Pattern PARTS =
            Pattern.compile(
                    "(?:([a-zA-Z][a-zA-Z0-9+.-]*):)?(?://([^/?#]*))?([^?#]*)(?:\\?([^#]*))?(?:#.*)?");

    /** Names have 253 characters at most; to encode longer ones takes long. */
    private static final int MAX_HOST = 300;

    private static final Pattern HOST =
            Pattern.compile("(\\[[^]]*]|[^:\\[]*|[^\\[]*(?=:))(?::([0-9]*))?");

    /** Also one with a slash, which is not allowed; a port and a path with @ are none. */
    private static final Pattern PASSWORD =
            Pattern.compile("(?s)^((?:[^/:]*://)?+[^/?#:]*:)(?:[^/?#]*|(?![0-9]+[/?#]).*)@");

    private static final Pattern BAD_ESCAPE = Pattern.compile("%(?![0-9a-fA-F]{2}).{0,2}");
    private static final Pattern NOT_IN_HOST = Pattern.compile("[ {}|^\\\\`/?#@\\x00-\\x1f]");
    private static final String LEFT_IN_PATHS = PercentEncoding.IN_PATHS + "!'()*[]%";

    /**
     * @throws IllegalArgumentException with what is wrong: {@code parse "a b:c": it has no scheme,
     *     as http://}
     */
    public static GoUrl parse(String text) {
        Matcher parts = PARTS.matcher(text);
        if (!parts.matches() || text.chars().anyMatch(c -> c < ' ' || c == 0x7f)) {
            throw fault(text, "a control character");
        }
        String scheme = parts.group(1) == null ? "" : parts.group(1).toLowerCase(Locale.ROOT);
        String authority = parts.group(2) == null ? "" : parts.group(2);
        String path = parts.group(3);
        if (scheme.isEmpty() && authority.isEmpty() && path.split("/", 2)[0].contains(":")) {
            throw fault(text, "it has no scheme, as http://");
        }
        int at = authority.lastIndexOf('@');
        String user = at < 0 ? null : authority.substring(0, at);
        String host = authority.substring(at + 1).replaceFirst(":$", "");
        if (host.length() > MAX_HOST
                || !HOST.matcher(host).matches()
                || NOT_IN_HOST.matcher(host).find()) {
            throw fault(text, "no host, or no port behind it");
        }
        Matcher bad = BAD_ESCAPE.matcher(path);
        if (bad.find()) {
            throw fault(text, "invalid URL escape \"" + bad.group() + '"');
        }
        if (user != null && BAD_ESCAPE.matcher(user).find()) {
            throw fault(text, "invalid URL escape in user or password");
        }
        return new GoUrl(scheme, user, host, escaped(path), parts.group(4));
    }

    private static IllegalArgumentException fault(String text, String why) {
        String quoted = withoutPassword(text).replace("\\", "\\\\").replace("\"", "\\\"");
        return new IllegalArgumentException("parse \"%s\": %s".formatted(quoted, why));
    }

    /** Left as it is when every character of it may stand in a path; else escaped anew. */
    private static String escaped(String path) {
        return path.chars().allMatch(c -> PercentEncoding.isPlain(c, LEFT_IN_PATHS))
                ? path
                : PercentEncoding.encode(unescaped(path), PercentEncoding.IN_PATHS);
    }

    private static byte[] unescaped(String text) {
        return Objects.requireNonNull(PercentEncoding.decode(text), "checked before");
    }

    /** A URL as messages show it, with {@code ***} for its password. */
    public static String withoutPassword(String url) {
        return PASSWORD.matcher(url).replaceFirst("$1***@");
    }

    /** What to connect to: a name or an address without brackets; empty is this machine. */
    public String host() {
        String host = part(1);
        return host.startsWith("[")
                ? host.substring(1, host.length() - 1).replace("%25", "%")
                : host.chars().allMatch(c -> c < 0x80) ? host : IDN.toASCII(host);
    }

    /** The port that is named; else the scheme's own. */
    public int port() {
        String port = part(2);
        if (port.isEmpty()) {
            return switch (scheme) {
                case "https" -> 443;
                case "socks5", "socks5h" -> 1080;
                default -> 80;
            };
        }
        return port.length() > 5 ? Integer.MAX_VALUE : Integer.parseInt(port);
    }

    private String part(int group) {
        Matcher matcher = HOST.matcher(authority);
        String part = matcher.matches() ? matcher.group(group) : null;
        return part == null ? "" : part;
    }

    /** Path and query as a request line has them. */
    public String target() {
        return (path.isEmpty() ? "/" : path)
                + (query == null ? "" : "?" + query.replace(" ", "%20"));
    }

    /** The {@code Authorization} that the URL itself asks for; null when it names no user. */
    public @Nullable String authorization() {
        if (userInfo == null) {
            return null;
        }
        byte[] account = unescaped(userInfo.contains(":") ? userInfo : userInfo + ":");
        return "Basic " + Base64.getEncoder().encodeToString(account);
    }

    /** Where a {@code Location} leads from here. */
    public GoUrl resolve(String location) {
        GoUrl to = parse(location);
        if (!to.scheme.isEmpty()) {
            return to;
        }
        if (!to.authority.isEmpty()) {
            return new GoUrl(scheme, to.userInfo, to.authority, to.path, to.query);
        }
        if (to.path.isEmpty()) {
            return new GoUrl(
                    scheme, userInfo, authority, path, to.query == null ? query : to.query);
        }
        String whole =
                to.path.startsWith("/")
                        ? to.path
                        : path.substring(0, path.lastIndexOf('/') + 1) + to.path;
        return new GoUrl(scheme, userInfo, authority, withoutDots(whole), to.query);
    }

    private static String withoutDots(String path) {
        var kept = new ArrayDeque<String>();
        String[] parts = path.split("/", -1);
        for (String part : parts) {
            if (part.equals("..")) {
                kept.pollLast();
            } else if (!part.equals(".")) {
                kept.addLast(part);
            }
        }
        boolean folder = parts[parts.length - 1].matches("\\.\\.?");
        String joined = String.join("/", kept) + (folder ? "/" : "");
        return joined.startsWith("/") ? joined : "/" + joined;
    }

    /** The same without user and query. */
    public URI toUri() {
        String host = host();
        String shown = host.contains(":") ? "[" + host + "]" : host.isEmpty() ? "localhost" : host;
        String port = part(2).isEmpty() ? "" : ":" + part(2);
        try {
            return URI.create(scheme + "://" + shown + port + path);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "\"%s\" is no host that can be connected to".formatted(authority), e);
        }
    }
}
