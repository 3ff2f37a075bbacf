package registry.agent.gossip.transport;

import java.util.UUID;
import org.jgroups.Global;
import org.jgroups.JChannel;
import org.jgroups.Version;
import org.jgroups.stack.Protocol;
import registry.agent.gossip.encryption.GossipSockets;

/**
 * The JGroups channel that connects the agents of a cluster. Its protocol stack consists only of {@link GossipTcp} and
 * {@link GossipEventLoop}.
 *
 * <p>The channel does not use views (JGroups' own membership lists). If the transport received a view, it would close
 * its connections to all nodes that are not in the view.
 */
public final class GossipChannel extends JChannel {
    public static final String CLUSTER = "registry";

    static {
        // By default, JGroups rejects connections from its other minor versions, which would break
        // a rolling upgrade. GossipTcp does not use the message format that this check protects.
        System.setProperty(Global.VERSION_CHECK, "false");
        Version.initConfig();
    }

    /**
     * Creates a channel that is not connected yet.
     *
     * @param process the ID of this process, which is used as its JGroups address
     * @param upperProtocol the layer above the transport; a {@link GossipEventLoop} except in tests
     */
    public GossipChannel(GossipConfig config, UUID process, GossipSockets sockets, Protocol upperProtocol)
            throws Exception {
        super(new GossipTcp(config, sockets), upperProtocol);
        setName(config.nodeName());
        addAddressGenerator(
                () -> new org.jgroups.util.UUID(process.getMostSignificantBits(), process.getLeastSignificantBits()));
    }
}
