package registry.agent.gossip.keyring;

/** An operation on the gossip keyring. */
public enum KeyringOp {
    LIST,
    INSTALL,
    USE,
    REMOVE
}
