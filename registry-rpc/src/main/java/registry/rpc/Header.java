package registry.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import registry.common.net.PercentEncoding;

/**
 * An HTTP response header.
 *
 * @param value the value, which is reduced to printable ASCII because Jetty resets an HTTP/2 stream instead of sending
 *     an invalid header. Control characters become spaces, and other characters are percent-encoded as UTF-8.
 */
public record Header(String name, String value) {
    public Header {
        if (!isPrintableAscii(value)) {
            value = PercentEncoding.nonAscii(value.replaceAll("\\p{Cntrl}", " ").getBytes(UTF_8));
        }
        value = value.strip();
    }

    private static boolean isPrintableAscii(String text) {
        for (int i = 0; i < text.length(); i++) {
            if (text.charAt(i) < ' ' || text.charAt(i) > '~') {
                return false;
            }
        }
        return true;
    }
}
