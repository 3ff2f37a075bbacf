package registry.agent.gossip;

import java.util.UUID;
import org.jgroups.JChannel;
import org.jgroups.stack.Protocol;
import org.jgroups.stack.ProtocolStack;
import registry.agent.gossip.encryption.GossipSockets;

/**
 * The JGroups channel that all agents of a cluster are members of. Its stack is {@link GossipTcp}
 * and {@link GossipEventLoop}. No view of a group comes down that stack: the transport would close
 * all connections to others.
 */
final class GossipChannel extends JChannel {
    static final String CLUSTER = "registry";

    /**
     * JGroups' own constructor also looks for defaults of each field, by reflection. That takes
     * longer than all else that it does.
     *
     * @param process the address of this member
     * @param above SWIM, except in tests
     */
    GossipChannel(GossipConfig config, UUID process, GossipSockets sockets, Protocol above)
            throws Exception {
        super(false);
        var transport = new GossipTcp(config, sockets);
        prot_stack = new ProtocolStack().setChannel(this).addProtocols(transport, above);
        prot_stack.setDownProtocol(above);
        transport.init();
        setName(config.nodeName());
        addAddressGenerator(() ->
                new org.jgroups.util.UUID(
                        process.getMostSignificantBits(), process.getLeastSignificantBits()));
    }
}
