package registry.agent.gossip.protocol;

/** The events and durations that the protocol reports. {@code metrics.txt} describes them. */
public enum GossipMetric {
    SUSPICION,
    REFUTATION,
    MEMBER_JOINED,
    MEMBER_FAILED,
    MEMBER_LEFT,
    MEMBER_FLAPPED,
    SILENCE_MILLIS,
    STALL_MILLIS
}
