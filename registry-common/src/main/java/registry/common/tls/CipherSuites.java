package registry.common.tls;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;

/** Selects TLS cipher suites, either the defaults or those named in {@code tls_cipher_suites}. */
public final class CipherSuites {
    private static final String TLS_13 = "^TLS_(AES|CHACHA20)_.*";

    private CipherSuites() {}

    /**
     * Restricts {@code parameters} to TLS 1.2 or later, without RSA key exchange. The launcher enables the older
     * protocols and suites for health checks that skip certificate verification, so every other client must disable
     * them.
     */
    public static void disableLegacyTls(SSLContext context, SSLParameters parameters) {
        parameters.setProtocols(new String[] {"TLSv1.3", "TLSv1.2"});
        parameters.setCipherSuites(defaults(context));
    }

    private static String[] defaults(SSLContext context) {
        return Stream.of(context.getDefaultSSLParameters().getCipherSuites())
                .filter(suite -> !suite.startsWith("TLS_RSA_"))
                .toArray(String[]::new);
    }

    /**
     * Returns the suites to enable: the named TLS 1.2 suites and all TLS 1.3 suites. TLS 1.3 suites are not
     * configurable.
     *
     * @param names the suite names. The {@code _SHA256} suffix may be omitted, as in Go. An empty list selects the
     *     JDK's default suites, except those with RSA key exchange.
     * @throws IOException if the JDK does not support a suite
     */
    public static String[] enabled(SSLContext context, List<String> names) throws IOException {
        if (names.isEmpty()) {
            return defaults(context);
        }
        Set<String> supported = Set.of(context.getSupportedSSLParameters().getCipherSuites());
        List<String> enabled = new ArrayList<>(supported.stream()
                .filter(suite -> suite.matches(TLS_13))
                .sorted()
                .toList());
        for (String name : names) {
            String suite = supported.contains(name) ? name : name + "_SHA256";
            if (!supported.contains(suite)) {
                throw new IOException(("tls_cipher_suites: unsupported cipher suite \"%s\", expected a name "
                                + "such as TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256")
                        .formatted(name));
            }
            enabled.add(suite);
        }
        return enabled.toArray(String[]::new);
    }
}
