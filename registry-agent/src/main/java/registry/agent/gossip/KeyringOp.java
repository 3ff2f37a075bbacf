package registry.agent.gossip;

/** An operation on the gossip keyring. */
public enum KeyringOp {
    LIST,
    INSTALL,
    USE,
    REMOVE
}
