package registry.rpc;

/**
 * The secret of the token whose rights the current thread uses. Requests that the thread sends
 * carry it to the servers.
 */
public final class TokenContext {
    private static final ScopedValue<String> SECRET = ScopedValue.newInstance();

    private TokenContext() {}

    public static <T, X extends Throwable> T as(
            String secret, ScopedValue.CallableOp<? extends T, X> work) throws X {
        return secret.equals(secret()) ? work.call() : ScopedValue.where(SECRET, secret).call(work);
    }

    /** The secret; empty for the anonymous token. */
    public static String secret() {
        return SECRET.isBound() ? SECRET.get() : "";
    }
}
