package registry.agent.http.route;

import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** A parser that extracts the ACL token from the query parameters or headers of an HTTP request. */
public final class RequestTokenParser {
    private static final String BEARER = "Bearer ";

    private RequestTokenParser() {}

    /**
     * Returns the token secret of a request, or an empty string if there is none. The sources are,
     * in order of precedence, the {@code token} parameter, the {@code X-Consul-Token} header and
     * the bearer token.
     */
    public static String parse(QueryString query, UnaryOperator<@Nullable String> headers) {
        String secret = query.first("token");
        if (secret.isEmpty()) {
            secret = orEmpty(headers.apply("X-Consul-Token"));
        }
        if (!secret.isEmpty()) {
            return secret;
        }
        String credentials = orEmpty(headers.apply("Authorization"));
        return credentials.regionMatches(true, 0, BEARER, 0, BEARER.length())
                ? credentials.substring(BEARER.length()).strip()
                : "";
    }

    private static String orEmpty(@Nullable String text) {
        return text == null ? "" : text;
    }
}
