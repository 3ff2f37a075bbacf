package registry.common.client;

import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.URI;
import java.net.http.HttpClient;
import java.time.Duration;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import registry.common.net.GoUrl;
import registry.common.net.ProxyEnvironment;
import registry.common.tls.CipherSuites;

/**
 * The factory of all {@link HttpClient} instances. The clients carry credentials and signing keys, so they
 * {@linkplain CipherSuites#disableLegacyTls reject legacy TLS} and follow no redirects. The caller must shut its client
 * down.
 */
public final class JdkHttpClients {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(10);

    private JdkHttpClients() {}

    /** Returns a client that never uses a proxy. */
    public static HttpClient direct(SSLContext tls) {
        return create(tls, HttpClient.Builder.NO_PROXY);
    }

    /**
     * Returns a client that uses the proxy for {@code server}, if there is one. It must be an HTTP proxy without
     * authentication.
     *
     * @throws IllegalArgumentException if the URL of the proxy is invalid
     */
    public static HttpClient forServer(URI server, SSLContext tls, ProxyEnvironment proxies) {
        GoUrl proxy = proxies.proxyFor(GoUrl.parse(server.toString()));
        return proxy == null
                ? direct(tls)
                : create(tls, ProxySelector.of(InetSocketAddress.createUnresolved(proxy.host(), proxy.port())));
    }

    private static HttpClient create(SSLContext tls, ProxySelector proxy) {
        SSLParameters parameters = tls.getDefaultSSLParameters();
        CipherSuites.disableLegacyTls(tls, parameters);
        return HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .followRedirects(HttpClient.Redirect.NEVER)
                .connectTimeout(CONNECT_TIMEOUT)
                .sslContext(tls)
                .sslParameters(parameters)
                .proxy(proxy)
                .build();
    }
}
