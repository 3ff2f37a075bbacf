package registry.server;

import java.util.List;
import java.util.Set;
import registry.api.Node;
import registry.common.identity.MembershipView;

/** A base class for fakes of gossip. It has no join addresses, and its probes find no agent. */
public abstract class StubMembership implements MembershipView {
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
