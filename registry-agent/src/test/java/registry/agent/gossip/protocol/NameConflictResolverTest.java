package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import registry.common.identity.FailureTimeouts;

class NameConflictResolverTest {
    private final NameConflictResolver resolver = new NameConflictResolver(FailureTimeouts.DEFAULT);
    private long now = 1_000;

    private void everyHalfSecond(int seconds, Runnable action) {
        for (int i = 0; i < 2 * seconds; i++) {
            now += 500;
            action.run();
        }
    }

    /**
     * Simulates another process that claims this node's name every half second. Returns one value for each claim, which
     * is true if this node must stop.
     */
    private List<Boolean> claims(int seconds) {
        var results = new ArrayList<Boolean>();
        everyHalfSecond(seconds, () -> results.add(resolver.onClaim(now)));
        return results;
    }

    private boolean canProceed() {
        return now >= resolver.proceedAt(true, 0);
    }

    @Test
    void reportsAloneOnlyDelayStartup() {
        everyHalfSecond(2, () -> resolver.onConflictReported(now));
        assertThat(canProceed()).as("the reported holder may still respond").isFalse();
        everyHalfSecond(3_600, () -> resolver.onConflictReported(now));
        assertThat(canProceed()).as("the reported holder never responded").isTrue();
    }

    @Test
    void hasNotMetOthersWhenNoSeedResponds() {
        assertThat(canProceed()).isTrue();
        assertThat(resolver.hasMetOthers()).isFalse();
    }

    @Test
    void givesUpWhenClaimsContinue() {
        assertThat(claims(8)).containsOnly(false);
        assertThat(canProceed()).isFalse();
        assertThat(claims(1)).contains(true);
    }

    @Test
    void proceedsWhenClaimsStop() {
        claims(5);
        everyHalfSecond(2, () -> resolver.onConflictReported(now));
        assertThat(canProceed()).isFalse();
        now += 3_000;
        assertThat(canProceed()).isTrue();
    }

    @Test
    void acceptedNodeNeverGivesUp() {
        resolver.onMembersReceived();
        assertThat(canProceed()).isTrue();
        resolver.accept();
        assertThat(claims(100)).containsOnly(false);
    }

    /**
     * If two nodes with the same name start at the same time, both pass the name check at startup. A server accepts
     * only one of them. The other node must stop.
     */
    @Test
    void givesUpWhenNoServerHasAcceptedNode() {
        resolver.onMembersReceived();
        assertThat(canProceed()).isTrue();
        assertThat(claims(100)).contains(true);
    }

    /**
     * If the other members respond too late, a node completes its startup without them. The node must still count as
     * accepted once it has had neighbors for more than 10.5 seconds. That time is the conflict timeout plus the quiet
     * period.
     */
    @Test
    void acceptsNodeSomeTimeAfterItFindsNeighbors() {
        assertThat(resolver.proceedAt(false, now)).isEqualTo(now);
        assertThat(resolver.hasMetOthers()).isFalse();
        resolver.onNeighborsPresent(now);
        assertThat(resolver.isAccepted()).isFalse();
        everyHalfSecond(12, () -> resolver.onNeighborsPresent(now));
        assertThat(resolver.isAccepted()).isTrue();
    }

    @Test
    void keepsWaitingWithoutNewReportsUntilNameIsReportedFree() {
        var tolerant = new NameConflictResolver(new FailureTimeouts(Duration.ofSeconds(35)));
        tolerant.onConflictReported(0);
        tolerant.onConflictReported(10_000);
        assertThat(tolerant.proceedAt(true, 0)).isEqualTo(38_001);

        tolerant.onNameReportedFree();
        assertThat(tolerant.proceedAt(true, 0)).isEqualTo(12_501);
    }

    @Test
    void givesUpWhenSeedsRespondLateAndNameIsTaken() {
        assertThat(canProceed()).isTrue();
        now += 60_000;
        resolver.onNeighborsPresent(now);
        assertThat(claims(9)).contains(true);
    }

    @Test
    void givesUpWhenNameHolderIsFoundAfterStartup() {
        assertThat(resolver.proceedAt(false, now)).isEqualTo(now);
        everyHalfSecond(8, () -> {
            resolver.onNeighborsPresent(now);
            resolver.onClaim(now);
        });
        assertThat(resolver.isAccepted()).isFalse();
        assertThat(claims(1)).contains(true);
    }
}
