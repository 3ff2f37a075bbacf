package registry.agent.check;

import java.io.IOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import registry.agent.outbound.OutboundTls;
import registry.agent.outbound.TcpDialer;
import registry.common.net.HostPort;

/**
 * A check that passes if a TCP connection can be established and, with {@code tcpUseTls}, the TLS handshake succeeds.
 */
record TcpCheck(String tcp, boolean tcpUseTls) implements Check {
    @Override
    public CheckResult run(Context context) throws InterruptedException {
        try {
            HostPort target = HostPort.parse(tcp, -1);
            try (Socket plain = TcpDialer.connect(target.host(), target.port(), context.timeout())) {
                if (tcpUseTls) {
                    OutboundTls.wrap(plain, target.host(), context.tls()).close();
                }
            }
            return CheckResult.passing("%s connect %s: Success".formatted(tcpUseTls ? "TCP+TLS" : "TCP", tcp));
        } catch (SocketTimeoutException e) {
            return CheckResult.critical("dial tcp " + tcp + ": i/o timeout");
        } catch (IOException e) {
            return CheckResult.critical(String.valueOf(e.getMessage()));
        }
    }
}
