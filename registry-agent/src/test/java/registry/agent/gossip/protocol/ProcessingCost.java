package registry.agent.gossip.protocol;

/**
 * The CPU time that a simulated node spends on an event or action, in microseconds. The values are estimates for a JVM
 * that has just started and has a core to itself.
 */
final class ProcessingCost {
    private static final long DATAGRAM_MICROS = 20;
    private static final long MESSAGE_MICROS = 200;
    private static final long RECORD_MICROS = 20;

    /** The cost of selecting neighbors and notifying the rest of the agent. */
    private static final long TABLE_CHANGE_MICROS = 200;

    private ProcessingCost() {}

    static long of(ProtocolEvent event) {
        return event instanceof ProtocolEvent.Message(var _, GossipMessage message) ? of(message) : DATAGRAM_MICROS;
    }

    static long of(ProtocolAction action) {
        return switch (action) {
            case ProtocolAction.SendMessage send ->
                of(send.message()) + DATAGRAM_MICROS * send.to().size();
            case ProtocolAction.Measure _ -> 0;
            case ProtocolAction.Changed _ -> TABLE_CHANGE_MICROS;
            case ProtocolAction.AwaitsNameHolder _ -> 0;
            default -> DATAGRAM_MICROS;
        };
    }

    private static long of(GossipMessage message) {
        return MESSAGE_MICROS + RECORD_MICROS * message.members().size();
    }
}
