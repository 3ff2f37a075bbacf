package registry.agent;

import java.util.List;
import java.util.Set;
import registry.api.Node;
import registry.common.identity.MembershipView;

/** A membership without members or join addresses. Fakes override the methods that they need. */
public class EmptyMembership implements MembershipView {
    @Override
    public List<Peer> all() {
        return List.of();
    }

    @Override
    public void onChange(Runnable listener) {}

    @Override
    public ProbeResult probe(Node node, String tokenDigest) {
        return ProbeResult.NOT_FOUND;
    }

    @Override
    public Set<String> joinTargets() {
        return Set.of();
    }

    @Override
    public List<String> joinAddresses() {
        return List.of();
    }

    @Override
    public boolean hasSeeds() {
        return false;
    }

    @Override
    public boolean isJoining() {
        return false;
    }

    @Override
    public boolean hasAutoJoin() {
        return false;
    }

    @Override
    public boolean isFirstLookupPending() {
        return false;
    }
}
