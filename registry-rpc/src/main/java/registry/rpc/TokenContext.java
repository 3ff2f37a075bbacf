package registry.rpc;

/** The ACL token of the current thread. Requests that the thread creates carry this token to the servers. */
public final class TokenContext {
    private static final ScopedValue<String> SECRET = ScopedValue.newInstance();

    private TokenContext() {}

    /** Runs an operation with {@code secret} as the current token. */
    public static <T, X extends Throwable> T as(String secret, ScopedValue.CallableOp<? extends T, X> operation)
            throws X {
        return secret.equals(secret())
                ? operation.call()
                : ScopedValue.where(SECRET, secret).call(operation);
    }

    /** Returns the current token's secret ID, or an empty string for the anonymous token. */
    public static String secret() {
        return SECRET.isBound() ? SECRET.get() : "";
    }
}
