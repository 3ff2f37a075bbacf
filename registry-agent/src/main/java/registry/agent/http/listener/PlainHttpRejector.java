package registry.agent.http.listener;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.Connector;
import org.eclipse.jetty.server.DetectorConnectionFactory;
import org.eclipse.jetty.server.SslConnectionFactory;
import org.eclipse.jetty.util.Callback;

/** A protocol detector that responds to plain HTTP on the HTTPS port with the same error as Go's server. */
final class PlainHttpRejector extends DetectorConnectionFactory {
    private static final byte[] RESPONSE =
            "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"
                    .getBytes(StandardCharsets.US_ASCII);

    PlainHttpRejector(SslConnectionFactory tls) {
        super(tls);
    }

    @Override
    protected void nextProtocol(Connector connector, EndPoint endPoint, ByteBuffer received) {
        endPoint.write(Callback.from(endPoint::close), ByteBuffer.wrap(RESPONSE));
    }
}
