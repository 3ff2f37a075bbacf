package registry.agent.http.route;

import java.util.Optional;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** A parser that extracts the ACL token from the query parameters or headers of an HTTP request. */
public final class RequestTokenParser {
    private static final String BEARER = "Bearer ";

    private RequestTokenParser() {}

    /**
     * Returns the token secret of a request, or empty if there is none. The sources are, in order of precedence, the
     * {@code token} parameter, the {@code X-Consul-Token} header and the bearer token.
     */
    public static Optional<String> parse(QueryString query, UnaryOperator<@Nullable String> headers) {
        return nonEmpty(query.first("token"))
                .or(() -> nonEmpty(headers.apply("X-Consul-Token")))
                .or(() -> bearerToken(headers.apply("Authorization")));
    }

    private static Optional<String> bearerToken(@Nullable String credentials) {
        return credentials != null && credentials.regionMatches(true, 0, BEARER, 0, BEARER.length())
                ? nonEmpty(credentials.substring(BEARER.length()).strip())
                : Optional.empty();
    }

    private static Optional<String> nonEmpty(@Nullable String text) {
        return text == null || text.isEmpty() ? Optional.empty() : Optional.of(text);
    }
}
