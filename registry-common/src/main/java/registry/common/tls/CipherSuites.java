package registry.common.tls;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;

/** Cipher suites as {@code tls_cipher_suites} names them. */
public final class CipherSuites {
    private static final String TLS_13 = "^TLS_(AES|CHACHA20)_.*";

    private CipherSuites() {}

    /**
     * The suites to enable: all of TLS 1.3, which can't be chosen, and the named ones for TLS 1.2.
     *
     * @param names may lack the {@code _SHA256} that Go leaves out; none stand for the default
     * @throws IOException when the runtime has no suite of that name
     */
    public static String[] enabled(SSLContext context, List<String> names) throws IOException {
        if (names.isEmpty()) {
            return Stream.of(context.getDefaultSSLParameters().getCipherSuites())
                    .filter(suite -> !suite.startsWith("TLS_RSA_"))
                    .toArray(String[]::new);
        }
        Set<String> supported = Set.of(context.getSupportedSSLParameters().getCipherSuites());
        List<String> enabled =
                new ArrayList<>(
                        supported.stream()
                                .filter(suite -> suite.matches(TLS_13))
                                .sorted()
                                .toList());
        for (String name : names) {
            String suite = supported.contains(name) ? name : name + "_SHA256";
            if (!supported.contains(suite)) {
                throw new IOException(
                        "tls_cipher_suites: \"%s\" is not known, expected names such as TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
                                .formatted(name));
            }
            enabled.add(suite);
        }
        return enabled.toArray(String[]::new);
    }
}
