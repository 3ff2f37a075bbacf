package registry.agent.gossip.seed;

import static java.util.stream.Collectors.toSet;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.protocol.Seed;
import registry.api.ApiException;
import registry.common.net.IpAddresses;

/** The nodes that have responded at the join addresses. This class is thread-safe. */
public final class JoinTargets {
    private final String datacenter;
    private final MemberTable table;

    /**
     * A map from each current join address to the node that last responded at that address. The value is empty if no
     * node has responded yet.
     */
    private final Map<String, Optional<MemberRecord>> joinResponses = new ConcurrentHashMap<>();

    public JoinTargets(String datacenter, MemberTable table) {
        this.datacenter = datacenter;
        this.table = table;
    }

    public void setJoinAddresses(Collection<Seed> seeds) {
        Set<String> joinAddresses = seeds.stream().map(Seed::addressText).collect(toSet());
        joinResponses.keySet().retainAll(joinAddresses);
        joinAddresses.forEach(address -> joinResponses.putIfAbsent(address, Optional.empty()));
    }

    /** Adds a join address, and forgets an earlier response from it. */
    public void expectResponse(Seed seed) {
        joinResponses.put(seed.addressText(), Optional.empty());
    }

    /**
     * Returns the live member at a join address, or else the node that responded to a join request at that address.
     * Returns null if there is neither.
     */
    private @Nullable MemberRecord nodeAt(String joinAddress) {
        return table.findAt(IpAddresses.socketAddress(joinAddress))
                .filter(MemberRecord::isLive)
                .or(() -> joinResponses.getOrDefault(joinAddress, Optional.empty()))
                .orElse(null);
    }

    /** Records the node that has responded at an address, if that address is a join address. */
    public void onResponse(String joinAddress, MemberRecord responder) {
        joinResponses.replace(joinAddress, Optional.of(responder));
    }

    /** Returns the IDs of the nodes at the join addresses. */
    public Set<String> nodeIds() {
        return joinResponses.keySet().stream()
                .map(this::nodeAt)
                .filter(Objects::nonNull)
                .map(MemberRecord::id)
                .collect(toSet());
    }

    /** Returns whether the node at a join address is in the member table or cannot be joined. */
    public boolean isJoinFinished(Seed seed) {
        MemberRecord responder = nodeAt(seed.addressText());
        return responder != null
                && (isInOtherDatacenter(responder)
                        || table.findByProcess(responder.process()).isPresent());
    }

    /**
     * Counts the joined addresses. An address does not count if a node of another datacenter responded there.
     *
     * @return the number of successful joins, which is at least one
     * @throws ApiException with Consul's message if all addresses belong to other datacenters
     */
    public int requireSameDatacenter(List<Seed> joined) {
        List<String> errors = new ArrayList<>();
        for (Seed seed : joined) {
            MemberRecord responder = nodeAt(seed.addressText());
            if (responder != null && isInOtherDatacenter(responder)) {
                errors.add("Failed to join %s: Member '%s' part of wrong datacenter '%s'"
                        .formatted(
                                IpAddresses.shortest(seed.address().getAddress()),
                                responder.name(),
                                responder.datacenter()));
            }
        }
        if (errors.size() == joined.size()) {
            throw JoinDialer.failure(errors);
        }
        return joined.size() - errors.size();
    }

    /** Returns whether a node of another datacenter has responded at a join address. */
    public boolean isInOtherDatacenter(Seed seed) {
        MemberRecord responder = nodeAt(seed.addressText());
        return responder != null && isInOtherDatacenter(responder);
    }

    private boolean isInOtherDatacenter(MemberRecord member) {
        return !member.datacenter().equals(datacenter);
    }
}
