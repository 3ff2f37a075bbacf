package registry.common.tls;

import java.util.List;

/** TLS handshake errors that the JDK distinguishes only by the message of the exception. */
public enum TlsError {
    /** The peer has aborted the connection with an alert, which {@link #alertName} returns. */
    ALERT_RECEIVED("Received fatal alert"),
    NO_CLIENT_CERTIFICATE("Empty client certificate chain"),
    /** The two sides have no TLS version or no usable cipher suite in common. */
    NO_COMMON_PARAMETERS("handshake_failure", "protocol_version"),
    PLAINTEXT_PEER("Unsupported or unrecognized SSL message");

    @SuppressWarnings("ImmutableEnumChecker") // List.of returns an immutable list.
    private final List<String> texts;

    TlsError(String... texts) {
        this.texts = List.of(texts);
    }

    /** Returns whether the failure's own message reports this error. Causes are not examined. */
    public boolean matches(Throwable failure) {
        return texts.stream().anyMatch(String.valueOf(failure.getMessage())::contains);
    }

    /** Returns the alert of an {@link #ALERT_RECEIVED} failure, such as {@code bad_certificate}. */
    public static String alertName(Throwable failure) {
        String message = String.valueOf(failure.getMessage());
        return message.substring(message.lastIndexOf(' ') + 1);
    }
}
