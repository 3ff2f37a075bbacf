package registry.agent.gossip;

import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.encryption.IdentityProbe;
import registry.agent.gossip.encryption.IdentityProbe.Identity;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView.ProbeResult;
import registry.common.net.IpAddresses;

/**
 * A diagnostic that determines why a live neighbor's heartbeats do not arrive. This class is thread-safe.
 *
 * <p>Missing heartbeats have two possible causes: a firewall blocks UDP, or an advertised address is unreachable. In
 * both cases the member stays alive, because gossip uses each TCP connection in both directions, regardless of which
 * member opened it. This class opens new TCP connections to distinguish the causes:
 *
 * <ol>
 *   <li>This node probes the neighbor. A failure means that the neighbor's address is unreachable.
 *   <li>The neighbor probes this node. A failure means that this node's address is unreachable.
 *   <li>If TCP works in both directions, UDP is blocked.
 * </ol>
 */
public final class ConnectivityCheck {
    private final MemberRecord self;
    private final MemberTable table;
    private final Keyring keyring;
    private volatile @Nullable MemberRecord silentNeighbor;
    private volatile Runnable listener = () -> {};

    ConnectivityCheck(MemberRecord self, MemberTable table, Keyring keyring) {
        this.self = self;
        this.table = table;
        this.keyring = keyring;
    }

    /**
     * Sets the listener that is called when the result of {@link #diagnose} may have changed. The listener must not
     * block.
     */
    public void onChange(Runnable listener) {
        this.listener = listener;
    }

    /** Sets the neighbor whose heartbeats are missing, or null if there is none. */
    void setSilentNeighbor(@Nullable MemberRecord neighbor) {
        silentNeighbor = neighbor;
        listener.run();
    }

    /**
     * Returns an explanation of why a neighbor's heartbeats do not arrive and how to fix that. The result is empty if
     * all heartbeats arrive. Blocks for several seconds if an address is unreachable.
     */
    public Optional<String> diagnose() {
        MemberRecord neighbor = silentNeighbor;
        if (neighbor == null) {
            return Optional.empty();
        }
        if (probe(neighbor) != ProbeResult.RUNNING) {
            return Optional.of(unreachable(neighbor, self));
        }
        ProbeResult fromNeighbor =
                IdentityProbe.sendIndirect(Objects.requireNonNull(neighbor.socketAddress()), identity(self), keyring);
        if (fromNeighbor != ProbeResult.RUNNING) {
            return Optional.of(unreachable(self, neighbor));
        }
        return Optional.of(
                "UDP is blocked: heartbeats from %s do not arrive at %s, although TCP works; open port %d for UDP in both directions"
                        .formatted(neighbor.name(), address(self), self.port()));
    }

    /**
     * Probes a member on behalf of another node, and blocks until the probe completes. The address comes from the
     * member table, so a requester cannot make this node connect to an arbitrary host.
     */
    ProbeResult probeMember(String nodeId) {
        return table.all().stream()
                .filter(member -> member.isLive() && member.id().equals(nodeId))
                .findFirst()
                .map(this::probe)
                .orElse(ProbeResult.NOT_FOUND);
    }

    private ProbeResult probe(MemberRecord member) {
        return IdentityProbe.send(Objects.requireNonNull(member.socketAddress()), identity(member), keyring);
    }

    private static Identity identity(MemberRecord member) {
        return new Identity(member.id(), member.datacenter(), "");
    }

    private static String unreachable(MemberRecord target, MemberRecord source) {
        return "advertised address is unreachable: %s cannot connect to %s at %s; set advertise_addr on %2$s to an address that the other nodes can reach, or allow TCP and UDP traffic to that address"
                .formatted(source.name(), target.name(), address(target));
    }

    private static String address(MemberRecord member) {
        return IpAddresses.withPort(member.address(), member.port());
    }
}
