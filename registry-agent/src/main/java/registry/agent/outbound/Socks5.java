package registry.agent.outbound;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.common.net.IpAddresses;
import registry.common.net.PercentEncoding;
import registry.common.util.ByteArrays;

/**
 * A SOCKS5 client that supports the CONNECT command (RFC 1928) and optional password authentication (RFC 1929). The
 * JDK's SOCKS client is not used, because it accepts credentials only from a process-wide authenticator.
 */
final class Socks5 {
    private static final byte VERSION = 5;
    private static final byte NO_AUTHENTICATION = 0;
    private static final byte PASSWORD = 2;
    private static final byte PASSWORD_VERSION = 1;
    private static final byte CONNECT = 1;
    private static final byte SUCCEEDED = 0;
    private static final byte IPV4 = 1;
    private static final byte DOMAIN_NAME = 3;
    private static final byte IPV6 = 4;

    private Socks5() {}

    /**
     * Opens a tunnel on a connection to a proxy. The proxy resolves the host name.
     *
     * @param userInfo {@code user:password} from the proxy's URL, or null for no authentication
     */
    static void connect(InputStream input, OutputStream out, @Nullable String userInfo, String host, int port)
            throws IOException {
        var in = new DataInputStream(input);
        out.write(
                userInfo == null
                        ? new byte[] {VERSION, 1, NO_AUTHENTICATION}
                        : new byte[] {VERSION, 2, NO_AUTHENTICATION, PASSWORD});
        byte method = readReply(in);
        if (method == PASSWORD && userInfo != null) {
            String[] parts = userInfo.split(":", 2);
            out.write(ByteArrays.of(
                    PASSWORD_VERSION, credential(parts[0]), credential(parts.length > 1 ? parts[1] : "")));
            if (readReply(in) != SUCCEEDED) {
                throw new IOException("socks connect: username/password authentication failed");
            }
        } else if (method != NO_AUTHENTICATION) {
            throw new IOException("socks connect: no acceptable authentication methods");
        }

        out.write(ByteArrays.of(new byte[] {VERSION, CONNECT, 0}, address(host), (short) port));
        byte result = readReply(in);
        if (result != SUCCEEDED) {
            throw new IOException("socks connect %s: the proxy failed with reply code %d"
                    .formatted(IpAddresses.withPort(host, port), result));
        }
        int boundAddressBytes = switch (readReply(in)) {
            case IPV4 -> 4;
            case IPV6 -> 16;
            default -> in.readUnsignedByte();
        };
        in.readFully(new byte[boundAddressBytes + Short.BYTES]);
    }

    /** Skips a version or reserved byte and returns the byte that follows it. */
    private static byte readReply(DataInputStream in) throws IOException {
        return (byte) in.readShort();
    }

    private static byte[] address(String host) throws IOException {
        if (!IpAddresses.isIp(host)) {
            return ByteArrays.of(DOMAIN_NAME, withLength(host.getBytes(UTF_8)));
        }
        byte[] address = InetAddress.ofLiteral(host).getAddress();
        return ByteArrays.of(address.length == 4 ? IPV4 : IPV6, address);
    }

    private static byte[] credential(String encoded) throws IOException {
        return withLength(Objects.requireNonNull(PercentEncoding.decode(encoded)));
    }

    private static byte[] withLength(byte[] field) throws IOException {
        if (field.length > 255) {
            throw new IOException("socks connect: host, user or password exceeds 255 bytes");
        }
        return ByteArrays.of((byte) field.length, field);
    }
}
