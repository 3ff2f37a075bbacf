package registry.common.tls;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.X509ExtendedTrustManager;

/**
 * A trust manager that can verify servers whose host name contains an underscore. The JDK rejects such names regardless
 * of the certificate, whereas Go accepts them. For {@code SSLSocket} connections, this class matches such a name with
 * {@link CertificateNames}. All other verification, including chain validation, is delegated to the JDK.
 */
final class UnderscoreTrustManager extends X509ExtendedTrustManager {
    private final X509ExtendedTrustManager delegate;

    UnderscoreTrustManager(X509ExtendedTrustManager delegate) {
        this.delegate = delegate;
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException {
        String host = ((SSLSocket) socket).getHandshakeSession().getPeerHost();
        if (host == null || !host.contains("_")) {
            delegate.checkServerTrusted(chain, type, socket);
            return;
        }
        delegate.checkServerTrusted(chain, type);
        if (!CertificateNames.covers(chain[0], host)) {
            throw new CertificateException("No subject alternative DNS name matching " + host + " found.");
        }
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException {
        delegate.checkServerTrusted(chain, type, engine);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
        delegate.checkServerTrusted(chain, type);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException {
        delegate.checkClientTrusted(chain, type, socket);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException {
        delegate.checkClientTrusted(chain, type, engine);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
        delegate.checkClientTrusted(chain, type);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return delegate.getAcceptedIssuers();
    }
}
