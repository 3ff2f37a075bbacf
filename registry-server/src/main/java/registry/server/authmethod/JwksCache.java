package registry.server.authmethod;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.JWSHeader;
import com.nimbusds.jose.jwk.AsymmetricJWK;
import com.nimbusds.jose.jwk.JWK;
import com.nimbusds.jose.jwk.JWKMatcher;
import com.nimbusds.jose.util.JSONObjectUtils;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PublicKey;
import java.security.cert.Certificate;
import java.text.ParseException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Predicate;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.client.JdkHttpClients;
import registry.common.net.GoUrl;
import registry.common.net.IpAddresses;
import registry.common.net.ProxyEnvironment;
import registry.common.task.Clock;
import registry.common.tls.TlsFiles;

/**
 * A cache of the keys at an auth method's JWKS URL. Thread-safe.
 *
 * <ol>
 *   <li>{@link #refresh} fetches the keys in the background every {@link #REFRESH_INTERVAL}, so a withdrawn key stops
 *       working. If that fails, the keys remain usable until they reach {@link #MAX_KEY_AGE}.
 *   <li>A login fetches the keys itself only if no cached key verifies its JWT, so key rotation needs no operator
 *       action.
 *   <li>Fetches are limited, because unauthenticated clients can trigger them. Only one runs at a time, at least
 *       {@link #MIN_FETCH_INTERVAL} after the previous one. The duration of a fetch, the response size and the number
 *       of waiting logins are also bounded.
 * </ol>
 */
final class JwksCache {
    static final Duration MIN_FETCH_INTERVAL = Duration.ofSeconds(5);
    static final Duration REFRESH_INTERVAL = Duration.ofMinutes(5);
    static final Duration MAX_KEY_AGE = Duration.ofHours(1);
    static final int MAX_RESPONSE_BYTES = 256 << 10;

    private static final Duration REFRESH_RETRY_DELAY = Duration.ofMinutes(1);
    private static final Duration FETCH_TIMEOUT = Duration.ofSeconds(5);
    private static final int MAX_WAITING_LOGINS = 64;

    private static final Logger log = LoggerFactory.getLogger(JwksCache.class);

    /** A downloaded key set, with an error message for each key that cannot be parsed. */
    private record Fetched(List<JWK> keys, List<String> errors, long nanos) {}

    private final AuthMethod method;
    private final Clock clock;
    private final Semaphore waitingLogins = new Semaphore(MAX_WAITING_LOGINS);
    private final ReentrantLock fetchLock = new ReentrantLock();
    private volatile @Nullable Fetched fetched;

    /** The time at which the last fetch ended. Guarded by {@link #fetchLock}. */
    private long lastAttemptNanos;

    JwksCache(AuthMethod method, Clock clock) {
        this.method = method;
        this.clock = clock;
        lastAttemptNanos = clock.nanos() - REFRESH_RETRY_DELAY.toNanos();
    }

    /** Fetches the keys if they are missing or old. May block. */
    void refresh() throws InterruptedException {
        if (younger(REFRESH_INTERVAL) == null) {
            fetchUnlessAttemptedWithin(REFRESH_RETRY_DELAY);
        }
    }

    /**
     * Returns whether {@code test} accepts any key that matches the JWS header. May block while it fetches the keys.
     *
     * @throws ApiException if no keys are available, or too many logins are waiting for them
     */
    boolean anyMatch(JWSHeader header, Predicate<PublicKey> test) throws InterruptedException {
        Fetched cached = younger(MAX_KEY_AGE);
        if (cached != null && anyMatch(cached, header, test)) {
            return true;
        }
        awaitFetch();
        Fetched latest = younger(MAX_KEY_AGE);
        if (latest == null) {
            throw ApiException.rejected(
                    "failed to fetch the keys of auth method \"%s\" from its JWKSURL; see the "
                            + "leader's log for the cause",
                    method.name());
        }
        return !latest.equals(cached) && anyMatch(latest, header, test);
    }

    private static boolean anyMatch(Fetched fetched, JWSHeader header, Predicate<PublicKey> test) {
        // Omit the header's certificate thumbprint, which Nimbus would require although it is optional in a key.
        JWKMatcher matcher = JWKMatcher.forJWSHeader(new JWSHeader.Builder(header.getAlgorithm())
                .keyID(header.getKeyID())
                .build());
        for (JWK key : fetched.keys()) {
            if (matcher != null && matcher.matches(key) && key instanceof AsymmetricJWK asymmetric) {
                try {
                    PublicKey publicKey = asymmetric.toPublicKey();
                    if (PemParser.isAcceptable(publicKey) && test.test(publicKey)) {
                        return true;
                    }
                } catch (JOSEException e) {
                    log.debug("skipped unusable JWKS key: kid={}", key.getKeyID(), e);
                }
            }
        }
        return false;
    }

    /** Returns the cached keys if they are younger than {@code age}, and otherwise null. */
    private @Nullable Fetched younger(Duration age) {
        Fetched current = fetched;
        return current != null && clock.nanos() - current.nanos() < age.toNanos() ? current : null;
    }

    private void awaitFetch() throws InterruptedException {
        if (!waitingLogins.tryAcquire()) {
            throw new ApiException(
                    ApiException.Kind.OVERLOADED, "too many logins are waiting for signing keys, try again later");
        }
        try {
            fetchUnlessAttemptedWithin(MIN_FETCH_INTERVAL);
        } finally {
            waitingLogins.release();
        }
    }

    private void fetchUnlessAttemptedWithin(Duration interval) throws InterruptedException {
        fetchLock.lockInterruptibly();
        try {
            if (clock.nanos() - lastAttemptNanos >= interval.toNanos()) {
                fetch();
            }
        } finally {
            fetchLock.unlock();
        }
    }

    private void fetch() throws InterruptedException {
        try {
            Fetched previous = fetched;
            Fetched latest = parse(download());
            fetched = latest;
            if (!latest.errors().isEmpty()
                    && (previous == null || !previous.errors().equals(latest.errors()))) {
                log.warn("skipped unsupported JWKS keys: auth_method={} errors={}", method.name(), latest.errors());
            }
        } catch (IOException
                | GeneralSecurityException
                | ParseException
                | ExecutionException
                | TimeoutException
                | RuntimeException e) {
            log.warn(
                    "failed to fetch JWKS: auth_method={} url={} error=\"{}\"",
                    method.name(),
                    GoUrl.withoutPassword(method.config().jwksUrl()),
                    e.toString());
        } finally {
            lastAttemptNanos = clock.nanos();
        }
    }

    /** Parses a key set. Skips unsupported and invalid keys, as RFC 7517, section 5, recommends. */
    private Fetched parse(String json) throws ParseException {
        Map<String, Object>[] entries = JSONObjectUtils.getJSONObjectArray(JSONObjectUtils.parse(json), "keys");
        if (entries == null) {
            throw new ParseException("the response has no field \"keys\"", 0);
        }
        var keys = new ArrayList<JWK>();
        var errors = new ArrayList<String>();
        for (Map<String, Object> entry : entries) {
            try {
                keys.add(JWK.parse(entry));
            } catch (ParseException | RuntimeException e) {
                errors.add("key %d: %s".formatted(keys.size() + errors.size() + 1, e.getMessage()));
            }
        }
        return new Fetched(keys, errors, clock.nanos());
    }

    private String download()
            throws IOException, GeneralSecurityException, InterruptedException, ExecutionException, TimeoutException {
        HttpRequest request = request(method.config().jwksUrl());
        HttpClient client = JdkHttpClients.forServer(request.uri(), sslContext(), ProxyEnvironment.SYSTEM);
        try {
            HttpResponse<String> response = client.sendAsync(
                            request, BodyHandlers.limiting(BodyHandlers.ofString(), MAX_RESPONSE_BYTES))
                    .get(FETCH_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
            if (response.statusCode() != 200) {
                throw new IOException("unexpected HTTP status " + response.statusCode());
            }
            return response.body();
        } finally {
            client.shutdownNow();
        }
    }

    /**
     * Returns the request for a JWKS URL.
     *
     * @throws IllegalArgumentException with the cause, if the URL cannot be fetched
     */
    static HttpRequest request(String jwksUrl) {
        GoUrl url = GoUrl.parse(jwksUrl);
        if (!List.of("http", "https").contains(url.scheme()) || url.host().isEmpty()) {
            throw new IllegalArgumentException("not an http or https URL with a host");
        }
        // Unlike Go's client, the JDK's ignores the credentials in a URL, and does not treat a wildcard as loopback.
        String authority = IpAddresses.isAny(url.host())
                ? IpAddresses.withPort(IpAddresses.loopbackIfAny(url.host()), url.port())
                : url.authority();
        URI uri = URI.create(url.scheme() + "://" + authority + url.target());
        if (uri.getHost() == null) {
            throw new IllegalArgumentException("the host is not a valid DNS name; use an IP address, or a name of "
                    + "ASCII letters, digits, hyphens and dots, without underscores");
        }
        var request = HttpRequest.newBuilder(uri);
        String authorization = url.authorization();
        if (authorization != null) {
            request.header("Authorization", authorization);
        }
        return request.build();
    }

    private SSLContext sslContext() throws GeneralSecurityException, IOException {
        String caCert = method.config().jwksCaCert();
        if (caCert.isEmpty()) {
            return TlsFiles.NONE.load(TlsFiles.Trust.CA_OR_SYSTEM).context();
        }
        KeyStore trusted = KeyStore.getInstance(KeyStore.getDefaultType());
        trusted.load(null, null);
        for (Certificate certificate : PemParser.certificates(caCert)) {
            trusted.setCertificateEntry("ca" + trusted.size(), certificate);
        }
        var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(trusted);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }
}
