package registry.agent.check;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.PortUnreachableException;
import java.net.SocketTimeoutException;
import registry.common.net.HostPort;

/**
 * Sends a datagram of one zero byte and passes unless the machine there refuses it: an answer
 * passes at once, silence when the time is over.
 */
record UdpCheck(String udp) implements Check {
    @Override
    public CheckResult run(Context with) throws InterruptedException {
        var success = CheckResult.passing("UDP connect " + udp + ": Success");
        try (var socket = new DatagramSocket()) {
            HostPort to = HostPort.parse(udp, "udp", -1);
            var target =
                    new InetSocketAddress(
                            TcpDialer.resolve("udp", to.host(), with.timeout())[0], to.port());
            socket.connect(target);
            socket.setSoTimeout(Math.clamp(with.timeout().toMillis(), 1, Integer.MAX_VALUE));
            // An empty one never leaves Java.
            socket.send(new DatagramPacket(new byte[1], 1));
            socket.receive(new DatagramPacket(new byte[1], 1));
            return success;
        } catch (SocketTimeoutException e) {
            return success;
        } catch (PortUnreachableException e) {
            return CheckResult.critical("read udp " + udp + ": read: connection refused");
        } catch (IOException e) {
            return CheckResult.critical(String.valueOf(e.getMessage()));
        }
    }
}
