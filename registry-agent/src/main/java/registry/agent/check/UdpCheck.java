package registry.agent.check;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.PortUnreachableException;
import java.net.SocketTimeoutException;
import registry.agent.outbound.TcpDialer;
import registry.common.net.HostPort;

/**
 * A check that sends a datagram with one zero byte. It passes when a response arrives, or when the timeout expires
 * without one. It fails on a network error, such as an unreachable port.
 */
record UdpCheck(String udp) implements Check {
    @Override
    public CheckResult run(Context context) throws InterruptedException {
        var success = CheckResult.passing("UDP connect " + udp + ": Success");
        long deadline = System.nanoTime() + context.timeout().toNanos();
        try (var socket = new DatagramSocket()) {
            HostPort to = HostPort.parse(udp, "udp", -1);
            InetAddress address =
                    TcpDialer.resolve("udp", to.host(), context.timeout()).getFirst();
            socket.connect(new InetSocketAddress(address, to.port()));
            if (socket.getLocalSocketAddress().equals(socket.getRemoteSocketAddress())) {
                // The target port was free, and has become the source port. The check would receive its own datagram.
                throw new PortUnreachableException();
            }
            socket.setSoTimeout(Math.clamp((deadline - System.nanoTime()) / 1_000_000, 1, Integer.MAX_VALUE));
            // The payload is one byte long, because an empty datagram would not be sent on this connected socket.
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
