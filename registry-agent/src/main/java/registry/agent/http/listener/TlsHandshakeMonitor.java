package registry.agent.http.listener;

import java.io.EOFException;
import java.net.InetSocketAddress;
import java.nio.channels.ClosedChannelException;
import java.time.Duration;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.ssl.SslHandshakeListener;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.limit.LogRateLimiter;
import registry.common.tls.TlsError;

/** A listener that enforces the TLS handshake timeout and logs failed handshakes. */
final class TlsHandshakeMonitor implements Connection.Listener, SslHandshakeListener {
    private static final Logger log = LoggerFactory.getLogger(TlsHandshakeMonitor.class);

    private final long timeoutMillis;
    private final LogRateLimiter logLimiter = new LogRateLimiter(Duration.ofSeconds(5));

    TlsHandshakeMonitor(Duration timeout) {
        timeoutMillis = Math.max(1, timeout.toMillis());
    }

    @Override
    public void onOpened(Connection connection) {
        connection.getEndPoint().setIdleTimeout(timeoutMillis);
    }

    @Override
    public void handshakeSucceeded(Event event) {
        EndPoint endPoint = event.getEndPoint();
        // Clear the idle timeout only if it is still the handshake timeout. If the client has too many connections, the
        // connection limiter has set a different timeout, which must stay in effect.
        if (endPoint.getIdleTimeout() == timeoutMillis) {
            endPoint.setIdleTimeout(0);
        }
    }

    @Override
    public void handshakeFailed(Event event, Throwable failure) {
        if (failure instanceof ClosedChannelException || failure instanceof EOFException) {
            // Do not log TCP health checks, which connect and disconnect without a handshake.
            return;
        }
        if (logLimiter.tryAcquire("")) {
            log.warn(
                    "HTTPS handshake failed: address={} reason=\"{}\"",
                    event.getEndPoint().getRemoteSocketAddress() instanceof InetSocketAddress peer
                            ? peer.getAddress().getHostAddress()
                            : "",
                    reason(failure));
        }
    }

    private static String reason(Throwable failure) {
        return TlsError.NO_CLIENT_CERTIFICATE.matches(failure)
                ? "the client sent no client certificate, but verify_incoming or verify_incoming_https requires one"
                : String.valueOf(failure.getMessage());
    }
}
