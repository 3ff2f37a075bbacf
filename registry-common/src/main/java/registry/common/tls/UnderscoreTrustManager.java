package registry.common.tls;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.X509ExtendedTrustManager;

/**
 * A trust manager that can verify servers whose host name contains an underscore. The JDK rejects
 * such names regardless of the certificate, whereas Go accepts them. For {@code SSLSocket}
 * connections, this class does its own matching of such a name against the certificate's DNS names.
 * All other verification, including chain validation, is delegated to the JDK.
 */
final class UnderscoreTrustManager extends X509ExtendedTrustManager {
    /** The type of a dNSName among the subject alternative names (RFC 5280, section 4.2.1.6). */
    private static final Integer DNS_NAME = 2;

    private final X509ExtendedTrustManager delegate;

    UnderscoreTrustManager(X509ExtendedTrustManager delegate) {
        this.delegate = delegate;
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket)
            throws CertificateException {
        String host = ((SSLSocket) socket).getHandshakeSession().getPeerHost();
        if (host == null || !host.contains("_")) {
            delegate.checkServerTrusted(chain, type, socket);
            return;
        }
        delegate.checkServerTrusted(chain, type);
        String name = host.replaceFirst("\\.$", "");
        Collection<List<?>> alternativeNames = chain[0].getSubjectAlternativeNames();
        if (alternativeNames == null
                || alternativeNames.stream()
                        .filter(entry -> DNS_NAME.equals(entry.get(0)))
                        .noneMatch(entry -> matches(String.valueOf(entry.get(1)), name))) {
            throw new CertificateException(
                    "No subject alternative DNS name matching " + name + " found.");
        }
    }

    /**
     * Returns whether a certificate name matches the host name. A wildcard matches only the
     * leftmost label (RFC 6125, section 6.4.3).
     */
    private static boolean matches(String pattern, String name) {
        int firstDot = name.indexOf('.');
        return pattern.equalsIgnoreCase(name)
                || (firstDot > 0 && pattern.equalsIgnoreCase("*" + name.substring(firstDot)));
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine)
            throws CertificateException {
        delegate.checkServerTrusted(chain, type, engine);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type)
            throws CertificateException {
        delegate.checkServerTrusted(chain, type);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket)
            throws CertificateException {
        delegate.checkClientTrusted(chain, type, socket);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine)
            throws CertificateException {
        delegate.checkClientTrusted(chain, type, engine);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type)
            throws CertificateException {
        delegate.checkClientTrusted(chain, type);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return delegate.getAcceptedIssuers();
    }
}
