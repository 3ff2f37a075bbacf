package registry.common.encryption;

/**
 * An exception indicating that one of two agents has no gossip key, and therefore {@linkplain Keyring#excludesHost
 * excludes the host} of the other.
 */
public final class OtherHostRejectedException extends HandshakeRejectedException {
    private static final String OWN_HOST_ONLY = " has no gossip key, so it admits only agents on its own host";

    private OtherHostRejectedException(String message) {
        super(message);
    }

    /**
     * Returns a message with the two ways to admit other hosts. The safe remedy precedes the reason, so that it is the
     * one that a hurried reader or a truncated line gets.
     */
    public static String withRemedies(String reason) {
        return withKeyRemedy(reason)
                + ". On a trusted network, you can instead set encrypt_verify_incoming = false on every node, which "
                + "lets every host that can reach the agents read and write all data";
    }

    /** Returns a message with only the safe remedy, for a server whose ACLs the other one would defeat. */
    public static String withKeyRemedy(String reason) {
        return "set encrypt to the same key on every node (see docs/guides/gossip-encryption.md): " + reason;
    }

    public static OtherHostRejectedException byThisNode(Keyring keyring) {
        return new OtherHostRejectedException(
                keyring.excludesAllHosts()
                        ? withKeyRemedy("this server has ACLs and no gossip key, so it admits no other agent")
                        : withRemedies("this node" + OWN_HOST_ONLY));
    }

    static OtherHostRejectedException byPeer() {
        return new OtherHostRejectedException(
                withRemedies("the peer" + OWN_HOST_ONLY + ", or none if it is a server with ACLs"));
    }
}
