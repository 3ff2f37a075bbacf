package registry.common.encryption;

/**
 * An exception indicating that two agents are on different hosts, and that one of them
 * {@linkplain Keyring#isOwnHostOnly admits only its own host}.
 */
public final class OtherHostRejectedException extends HandshakeRejectedException {
    /** The two ways to admit other hosts. */
    public static final String REMEDIES = "Set encrypt to the same key on all nodes (see "
            + "docs/guides/gossip-encryption.md), or set encrypt_verify_incoming = false, which lets every host that "
            + "can reach the agents read and write all data";

    private OtherHostRejectedException(String rejecter) {
        super(rejecter + " has no gossip key, so it admits only agents on its own host. " + REMEDIES);
    }

    public static OtherHostRejectedException byThisNode() {
        return new OtherHostRejectedException("this node");
    }

    static OtherHostRejectedException byPeer() {
        return new OtherHostRejectedException("the peer");
    }
}
