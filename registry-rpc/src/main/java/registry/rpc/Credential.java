package registry.rpc;

/** What authorizes a {@link ServerRequest}. */
public sealed interface Credential {
    /** Returns the secret to send to another process, or "" for the anonymous token. */
    String secret();

    /**
     * An ACL token.
     *
     * @param secret the token's secret ID, or "" for the anonymous token
     */
    record Token(String secret) implements Credential {
        @Override
        public String toString() {
            return "Token[<hidden>]";
        }
    }

    /**
     * The authority of the server in this process, which has every permission. It has no encoding
     * on the wire: a request that leaves the process arrives with the anonymous token.
     */
    enum ServerAuthority implements Credential {
        INSTANCE;

        @Override
        public String secret() {
            return "";
        }
    }
}
