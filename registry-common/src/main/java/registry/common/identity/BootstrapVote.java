package registry.common.identity;

import java.util.List;

/** A vote to bootstrap a cluster with the given ID and initial voters. */
public record BootstrapVote(String clusterId, List<String> initialVoters) {
    public static final BootstrapVote NONE = new BootstrapVote("", List.of());

    public boolean isCast() {
        return !initialVoters.isEmpty();
    }
}
