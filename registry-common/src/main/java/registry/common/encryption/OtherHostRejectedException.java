package registry.common.encryption;

/**
 * An exception indicating that two agents are on different hosts, and that one of them
 * {@linkplain Keyring#isOwnHostOnly admits only its own host}.
 */
public final class OtherHostRejectedException extends HandshakeRejectedException {
    private OtherHostRejectedException(String rejecter) {
        super(withRemedies(rejecter + " has no gossip key, so it admits only agents on its own host"));
    }

    /**
     * Returns a message with the two ways to admit other hosts. The safe remedy precedes the reason, so that it is the
     * one that a hurried reader or a truncated line gets.
     */
    public static String withRemedies(String reason) {
        return "set encrypt to the same key on every node (see docs/guides/gossip-encryption.md): " + reason
                + ". On a trusted network, you can instead set encrypt_verify_incoming = false on every node, which "
                + "lets every host that can reach the agents read and write all data";
    }

    public static OtherHostRejectedException byThisNode() {
        return new OtherHostRejectedException("this node");
    }

    static OtherHostRejectedException byPeer() {
        return new OtherHostRejectedException("the peer");
    }
}
