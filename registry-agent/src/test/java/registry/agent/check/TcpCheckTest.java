package registry.agent.check;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.testsupport.Waits.WAIT_SECONDS;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.ExtendedSSLSession;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLServerSocket;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.outbound.OutboundTls;
import registry.agent.outbound.TcpDialer;
import registry.common.net.HostPort;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

class TcpCheckTest {
    @Test
    void passesWhenConnectionIsAccepted() throws Exception {
        try (var server = new ServerSocket(0, 10, InetAddress.getLoopbackAddress())) {
            String address = "127.0.0.1:" + server.getLocalPort();

            assertThat(check(address)).isEqualTo(CheckResult.passing("TCP connect " + address + ": Success"));
            assertThat(check("localhost:" + server.getLocalPort()).status()).isEqualTo(PASSING);
        }
    }

    @Test
    void reportsDialErrorsWithGoMessages() throws Exception {
        int port = HttpCheckTest.freePort();

        assertThat(check("127.0.0.1:" + port))
                .isEqualTo(CheckResult.critical("dial tcp 127.0.0.1:" + port + ": connect: connection refused"));
        assertThat(check("no-such-host.invalid:80"))
                .isEqualTo(CheckResult.critical("dial tcp: lookup no-such-host.invalid: no such host"));
        assertThat(check("127.0.0.1"))
                .isEqualTo(CheckResult.critical("dial tcp: address 127.0.0.1: missing port in address"));
        assertThat(check("127.0.0.1:x")).isEqualTo(CheckResult.critical("dial tcp: lookup tcp/x: unknown port"));
    }

    /** The JDK would connect to the address of the host's name. */
    @ParameterizedTest
    @CsvSource({"0.0.0.0, 127.0.0.1", "[::], [::1]"})
    void wildcardAddressMeansLoopback(String wildcard, String loopback) throws Exception {
        try (var server = new ServerSocket(0, 10, InetAddress.getLoopbackAddress())) {
            assertThat(check(wildcard + ":" + server.getLocalPort()).status()).isEqualTo(PASSING);
        }
        assertThat(check(wildcard + ":" + HttpCheckTest.freePort()).output()).startsWith("dial tcp " + loopback);
    }

    @Test
    void resolvesNamedPortsAndRejectsInvalidPort() throws Exception {
        assertThat(HostPort.parse("10.0.0.1:http", -1)).isEqualTo(new HostPort("10.0.0.1", 80));
        assertThat(HostPort.parse("10.0.0.1:HTTPS", -1)).isEqualTo(new HostPort("10.0.0.1", 443));
        assertThat(HostPort.parse("[::1]:domain", "udp", -1)).isEqualTo(new HostPort("::1", 53));
        assertThat(check("127.0.0.1:70000")).isEqualTo(CheckResult.critical("dial tcp: address 70000: invalid port"));
    }

    @Test
    void abbreviatesIpv6AddressInOutput() throws Exception {
        int port = HttpCheckTest.freePort();
        assertThat(check("[0:0:0:0:0:0:0:1]:" + port).output()).startsWith("dial tcp [::1]:" + port);
    }

    /** The check must send the server name with SNI, so that a server with several certificates can select one. */
    @Test
    @Tag("verify")
    void sendsConfiguredServerNameInTlsHandshake(@TempDir Path dir) throws Exception {
        var factory = SelfSignedTls.context(dir).getServerSocketFactory();
        try (var server = (SSLServerSocket) factory.createServerSocket(0, 10, InetAddress.getLoopbackAddress())) {
            var requestedNames = new LinkedBlockingQueue<String>();
            Thread.ofVirtual().start(() -> {
                while (!server.isClosed()) {
                    try (var socket = (SSLSocket) server.accept()) {
                        socket.startHandshake();
                        requestedNames.add(((ExtendedSSLSession) socket.getSession())
                                .getRequestedServerNames()
                                .toString());
                    } catch (IOException e) {
                        requestedNames.add(e.toString());
                    }
                }
            });
            String address = "127.0.0.1:" + server.getLocalPort();
            var check = new TcpCheck(address, true);

            assertThat(check.run(Checks.context(
                            new OutboundTls.Options(ClientTls.INSECURE, "db"), Duration.ofSeconds(10), 4096)))
                    .isEqualTo(CheckResult.passing("TCP+TLS connect " + address + ": Success"));
            assertThat(requestedNames.poll(WAIT_SECONDS, TimeUnit.SECONDS)).contains("value=db");
            check = new TcpCheck(address, true);
            assertThat(check.run(Checks.context(
                                    new OutboundTls.Options(ClientTls.DEFAULT, "db"), Duration.ofSeconds(10), 4096))
                            .status())
                    .isEqualTo(CRITICAL);
        }
    }

    @ParameterizedTest
    @CsvSource({"my_app, my_app", "name.test., name.test", "-odd.test, -odd.test"})
    void sendsNamesThatTheJdkRejectsAsSni(String name, String sent) throws Exception {
        // A JDK TLS server would reject these server names. The test therefore reads the
        // ClientHello message from a plain socket.
        try (var server = new ServerSocket(0, 10, InetAddress.getLoopbackAddress())) {
            var hello = new FutureTask<>(() -> {
                try (Socket socket = server.accept()) {
                    var in = new DataInputStream(socket.getInputStream());
                    in.skipNBytes(3);
                    return new String(in.readNBytes(in.readUnsignedShort()), ISO_8859_1);
                }
            });
            Thread.startVirtualThread(hello);
            var options = new OutboundTls.Options(ClientTls.INSECURE, name);

            new TcpCheck("127.0.0.1:" + server.getLocalPort(), true)
                    .run(Checks.context(options, Duration.ofSeconds(30), 4096));

            assertThat(hello.get(WAIT_SECONDS, TimeUnit.SECONDS)).contains((char) sent.length() + sent);
        }
    }

    @Test
    void verifiesCertificatesForNamesWithUnderscores(@TempDir Path dir) throws Exception {
        var factory = SelfSignedTls.context(dir).getServerSocketFactory();
        try (var server = factory.createServerSocket(0, 10, InetAddress.getLoopbackAddress())) {
            Thread.startVirtualThread(() -> {
                while (!server.isClosed()) {
                    try (var socket = (SSLSocket) server.accept()) {
                        socket.getInputStream().transferTo(OutputStream.nullOutputStream());
                    } catch (IOException e) {
                        // The client rejected the certificate.
                    }
                }
            });
            byte[] certificate = handshake(ClientTls.INSECURE, "any", server).getEncoded();
            Path pem = Files.writeString(
                    dir.resolve("ca.pem"),
                    "-----BEGIN CERTIFICATE-----\n%s\n-----END CERTIFICATE-----\n"
                            .formatted(Base64.getMimeEncoder().encodeToString(certificate)));
            var trusting = new ClientTls(
                    new TlsFiles(new TlsFile("ca_file", pem), null, null),
                    true,
                    "",
                    new ClientTls.Options("ca", "cert", "key", "name"));

            for (String name : List.of("my_app.apps.test", "MY_APP.apps.test.", "web.apps.test")) {
                assertThat(handshake(trusting, name, server)).as(name).isNotNull();
            }
            for (String name : List.of("my_app", "my_app.test", "a.my_app.apps.test", "web.test")) {
                assertThatThrownBy(() -> handshake(trusting, name, server))
                        .hasMessageContaining("No subject alternative DNS name matching " + name);
            }
            assertThatThrownBy(() -> handshake(ClientTls.DEFAULT, "my_app.apps.test", server))
                    .hasMessageContaining("PKIX path building failed");
        }
    }

    @ParameterizedTest
    @CsvSource({"TLSv1.2", "TLSv1.3"})
    void neverResumesATlsSession(String protocol, @TempDir Path dir) throws Exception {
        var factory = SelfSignedTls.context(dir).getServerSocketFactory();
        try (var server = (SSLServerSocket) factory.createServerSocket(0, 10, InetAddress.getLoopbackAddress())) {
            server.setEnabledProtocols(new String[] {protocol});
            Thread.startVirtualThread(() -> {
                while (!server.isClosed()) {
                    try (Socket socket = server.accept()) {
                        socket.getOutputStream().write(1);
                        socket.getInputStream().transferTo(OutputStream.nullOutputStream());
                    } catch (IOException e) {
                        // The client or the test has closed the socket.
                    }
                }
            });

            long first = sessionCreationMillis(server);
            awaitWakeUp().until(() -> System.currentTimeMillis() > first);

            assertThat(sessionCreationMillis(server)).isGreaterThan(first);
        }
    }

    private static long sessionCreationMillis(ServerSocket server) throws IOException {
        var options = new OutboundTls.Options(ClientTls.INSECURE, "");
        try (var plain = new Socket(server.getInetAddress(), server.getLocalPort());
                var socket = (SSLSocket) OutboundTls.wrap(plain, "db.test", options)) {
            // The session ticket arrives before this byte.
            assertThat(socket.getInputStream().read()).isEqualTo(1);
            return socket.getSession().getCreationTime();
        }
    }

    private static Certificate handshake(ClientTls tls, String name, ServerSocket server) throws IOException {
        try (var plain = new Socket(server.getInetAddress(), server.getLocalPort());
                SSLSocket socket = tls.wrap(plain, name)) {
            // Omit SNI, because a JDK server rejects a name with an underscore.
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setServerNames(List.of());
            socket.setSSLParameters(parameters);
            socket.startHandshake();
            return socket.getSession().getPeerCertificates()[0];
        }
    }

    @Test
    void connectsToALaterAddressWhenTheFirstDropsPackets() throws Exception {
        InetAddress dropping = InetAddress.ofLiteral("127.0.0.2");
        InetAddress refusing = InetAddress.ofLiteral("127.0.0.3");
        InetAddress accepting = InetAddress.ofLiteral("127.0.0.4");
        // Fill the accept queue, which holds backlog + 1 connections. Linux drops further SYN
        // packets while the queue is full.
        try (var full = new ServerSocket(0, 1, dropping);
                var _ = new Socket(dropping, full.getLocalPort());
                var _ = new Socket(dropping, full.getLocalPort());
                var open = new ServerSocket(full.getLocalPort(), 1, accepting)) {
            int port = open.getLocalPort();
            long deadline = System.nanoTime() + Duration.ofSeconds(30).toNanos();

            try (Socket socket = TcpDialer.connect(List.of(dropping, refusing, accepting), port, deadline)) {
                assertThat(socket.getInetAddress()).isEqualTo(accepting);
                assertThat(socket.isClosed()).isFalse();
            }
            assertThatThrownBy(() -> TcpDialer.connect(List.of(dropping, refusing), port, System.nanoTime()))
                    .hasMessageStartingWith("dial tcp 127.0.0.");
        }
    }

    @Test
    void udpCheckPassesUnlessPortIsUnreachable() throws Exception {
        try (var open = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            String address = "127.0.0.1:" + open.getLocalPort();
            assertThat(new UdpCheck(address).run(Checks.context(null, Duration.ofMillis(100), 4096)))
                    .isEqualTo(CheckResult.passing("UDP connect " + address + ": Success"));
            open.close();
            assertThat(new UdpCheck(address).run(Checks.context(null, Duration.ofSeconds(30), 4096)))
                    .isEqualTo(CheckResult.critical("read udp " + address + ": read: connection refused"));
        }
    }

    private static CheckResult check(String address) throws InterruptedException {
        return new TcpCheck(address, false).run(Checks.context(null, Duration.ofSeconds(5), 4096));
    }
}
