package registry.common.os;

/**
 * Socket and file errors that have no exception type of their own and can be recognized only by their message. The C
 * library translates most of these messages, so the launcher selects English.
 */
public enum SystemError {
    ADDRESS_IN_USE("Address already in use"),
    ADDRESS_NOT_AVAILABLE("Cannot assign requested address"),
    BROKEN_PIPE("Broken pipe"),
    CONNECTION_REFUSED("Connection refused"),
    CONNECTION_RESET("Connection reset"),
    /** The expiry of the timeout that was passed to {@code Socket.connect}. */
    CONNECT_TIMEOUT("Connect timed out"),
    NETWORK_UNREACHABLE("Network is unreachable"),
    NO_SUCH_FILE("No such file or directory"),
    PERMISSION_DENIED("Permission denied");

    private final String text;

    SystemError(String text) {
        this.text = text;
    }

    /** Returns whether the failure's own message reports this error. Causes are not examined. */
    public boolean matches(Throwable failure) {
        return String.valueOf(failure.getMessage()).contains(text);
    }
}
