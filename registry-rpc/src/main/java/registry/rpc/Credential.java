package registry.rpc;

/** The credential that authorizes a {@link ServerRequest}. */
public sealed interface Credential {
    /** No token. The servers use the anonymous token, unless a {@link ServerClient} adds one of the agent's tokens. */
    Credential NONE = new Token("");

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
     * The credential of the server in this process, which has all permissions. It cannot be sent over the network: a
     * request that leaves the process uses the anonymous token instead.
     */
    enum ServerAuthority implements Credential {
        INSTANCE;

        @Override
        public String secret() {
            return "";
        }
    }
}
