package registry.rpc.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.encryption.Admission;
import registry.common.tls.TlsFile;
import registry.testsupport.OpenSsl;

/** Tests which certificates can act as a server with {@code verify_server_hostname}. */
@Tag("verify")
class ServerNameTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource({
        "DNS:server.dc1.consul,       dc1,     true",
        "DNS:SERVER.DC1.consul,       dc1,     true",
        "'DNS:a,DNS:*.dc1.consul',    dc1,     true",
        "DNS:server.eu_west.consul,   eu_west, true",
        "DNS:*.eu_west.consul,        eu_west, true",
        "DNS:client.eu_west.consul,   eu_west, false",
        "DNS:client.dc1.consul,       dc1,     false",
        "DNS:*.dc2.consul,            dc1,     false",
        "DNS:*.consul,                dc1,     false",
        "DNS:*.*.consul,              dc1,     false",
        "DNS:server.*.consul,         dc1,     false",
        "DNS:s*.dc1.consul,           dc1,     false",
        "DNS:*.server.dc1.consul,     dc1,     false",
        "DNS:server.dc1.consul.other, dc1,     false",
        "email:server.dc1.consul,     dc1,     false",
        "IP:127.0.0.1,                dc1,     false"
    })
    void appliesOneRuleInBothDirections(String names, String datacenter, boolean isServer) throws Exception {
        String serverName = "server.%s.consul".formatted(datacenter);
        var openSsl = new OpenSsl(directory);
        openSsl.issue("ca", "ca", "/CN=Root", OpenSsl.CA);
        openSsl.issue("server", "ca", "/CN=Server", "subjectAltName=DNS:" + serverName);
        openSsl.issue("peer", "ca", "/CN=" + serverName, "subjectAltName=" + names);
        TransportTls server = tls("server", serverName);
        TransportTls peer = tls("peer", serverName);

        assertThat(connect(peer, server) == Admission.Tls.SERVER_CERTIFICATE).isEqualTo(isServer);
        Throwable rejection = catchThrowable(() -> connect(server, peer));
        if (isServer) {
            assertThat(rejection).isNull();
        } else {
            assertThat(rejection).hasMessageContaining("is not valid for " + serverName);
        }
        // Without verify_server_hostname, the name does not matter.
        connect(tls("server", ""), peer);
    }

    private TransportTls tls(String certificate, String serverName) throws IOException {
        return new TransportTls(new TransportTls.Config(
                TlsFile.of("ca_file", directory.resolve("ca.pem")),
                directory.resolve(certificate + ".pem"),
                directory.resolve(certificate + ".key"),
                true,
                false,
                true,
                serverName,
                false,
                List.of()));
    }

    /** Completes a handshake and returns how the listener classifies the dialer's certificate. */
    private static Admission.Tls connect(TransportTls dialer, TransportTls listener) throws Exception {
        try (var port = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                var outgoing = new Socket(port.getInetAddress(), port.getLocalPort());
                Socket incoming = port.accept()) {
            var accepted = new FutureTask<>(() -> listener.accept(incoming, incoming.getInputStream()));
            Thread.startVirtualThread(accepted);
            dialer.dial(outgoing);
            return listener.classify(accepted.get());
        }
    }
}
