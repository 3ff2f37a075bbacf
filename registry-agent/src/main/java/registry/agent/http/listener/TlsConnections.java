package registry.agent.http.listener;

import static javax.net.ssl.SSLEngineResult.HandshakeStatus.NEED_WRAP;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLException;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.EofException;
import org.eclipse.jetty.io.ssl.SslConnection;
import org.eclipse.jetty.server.Connector;
import org.eclipse.jetty.server.SslConnectionFactory;
import org.eclipse.jetty.util.ssl.SslContextFactory;
import org.jspecify.annotations.Nullable;
import registry.common.limit.MemoryBudget;

/**
 * A factory for TLS connections that limit the cost of a client's handshake messages.
 *
 * <ul>
 *   <li>A large handshake is charged to the connection. The JDK keeps objects for each entry of the lists in a
 *       ClientHello, and keeps some of them for the whole session.
 *   <li>A client that requests a key update but does not read is disconnected. The JDK would queue the replies, and
 *       Jetty would retry the write in a busy loop.
 * </ul>
 */
final class TlsConnections extends SslConnectionFactory {
    /** The content type of an unencrypted handshake record (RFC 8446, section 5.1). */
    private static final byte HANDSHAKE_RECORD = 22;

    /** The size of an ordinary handshake, which the connection's own size includes. */
    private static final int INCLUDED_BYTES = 2 << 10;

    private final ConnectionMemory memory;

    TlsConnections(SslContextFactory.Server contexts, String next, ConnectionMemory memory) {
        super(contexts, next);
        this.memory = memory;
    }

    @Override
    protected SslConnection newSslConnection(Connector connector, EndPoint endPoint, SSLEngine engine) {
        return new TlsConnection(connector, endPoint, engine);
    }

    private final class TlsConnection extends SslConnection {
        private final AtomicLong excessBytes = new AtomicLong(-INCLUDED_BYTES);

        /** Whether the last record arrived on an established session and requires a reply. */
        private volatile boolean needsReply;

        /** The connection inside TLS, which changes when the protocol has been negotiated. */
        @GuardedBy("this")
        private @Nullable Connection charged;

        @GuardedBy("this")
        private long chargedBytes;

        TlsConnection(Connector connector, EndPoint endPoint, SSLEngine engine) {
            super(
                    connector.getByteBufferPool(),
                    connector.getExecutor(),
                    TlsConnections.this.getSslContextFactory(),
                    endPoint,
                    engine,
                    isDirectBuffersForEncryption(),
                    isDirectBuffersForDecryption());
        }

        @Override
        protected SSLEngineResult unwrap(SSLEngine engine, ByteBuffer input, ByteBuffer output) throws SSLException {
            boolean isHandshake = input.hasRemaining() && input.get(input.position()) == HANDSHAKE_RECORD;
            SSLEngineResult result = super.unwrap(engine, input, output);
            if (isHandshake) {
                excessBytes.addAndGet(result.bytesConsumed());
            }
            // After application data, NEED_WRAP means that the JDK has started a key update itself.
            needsReply = result.getStatus() == SSLEngineResult.Status.OK
                    && result.bytesProduced() == 0
                    && result.getHandshakeStatus() == NEED_WRAP
                    && engine.getHandshakeSession() == null;
            return result;
        }

        // A charge can close other connections, so it cannot be made under the lock of unwrap().
        @Override
        protected SslEndPoint newSslEndPoint() {
            return new SslEndPoint() {
                @Override
                public int fill(ByteBuffer buffer) throws IOException {
                    int filled = super.fill(buffer);
                    if (needsReply && getSSLEngine().getHandshakeStatus() == NEED_WRAP) {
                        TlsConnection.this.getEndPoint().close();
                        throw new EofException("the client does not read its key updates");
                    }
                    updateCharge(getConnection());
                    return filled;
                }

                @Override
                public void upgrade(Connection next) {
                    super.upgrade(next);
                    updateCharge(next);
                }
            };
        }

        @SuppressWarnings("ReferenceEquality")
        private void updateCharge(Connection connection) {
            long bytes = excessBytes.get() * MemoryBudget.BYTES_PER_TLS_HANDSHAKE_BYTE;
            if (bytes <= 0) {
                return;
            }
            long deltaBytes;
            synchronized (this) {
                deltaBytes = connection == charged ? bytes - chargedBytes : bytes;
                charged = connection;
                chargedBytes = bytes;
            }
            if (deltaBytes != 0) {
                memory.charge(connection, deltaBytes);
            }
        }
    }
}
