package registry.agent.http.route;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Optional;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import registry.rpc.RequestLimits;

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
                .or(() -> nonEmpty(asUtf8(headers.apply("X-Consul-Token"))))
                .or(() -> bearerToken(asUtf8(headers.apply("Authorization"))))
                .map(RequestLimits::truncateToken);
    }

    /** Jetty decodes headers as ISO-8859-1, but a configured secret can be any string, and clients send UTF-8. */
    private static @Nullable String asUtf8(@Nullable String header) {
        return header == null ? null : new String(header.getBytes(ISO_8859_1), UTF_8);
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
