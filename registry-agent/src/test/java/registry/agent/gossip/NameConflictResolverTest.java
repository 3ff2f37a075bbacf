package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class NameConflictResolverTest {
    private final NameConflictResolver check = new NameConflictResolver();
    private long now = 1_000;

    private void everyHalfSecond(int seconds, Runnable what) {
        for (int i = 0; i < 2 * seconds; i++) {
            now += 500;
            what.run();
        }
    }

    /**
     * Records a claim every half second and returns, for each one, whether the node must give up.
     */
    private List<Boolean> claims(int seconds) {
        var verdicts = new ArrayList<Boolean>();
        everyHalfSecond(seconds, () -> verdicts.add(check.onClaim(now)));
        return verdicts;
    }

    private boolean passes() {
        return check.canProceed(now, true, 0);
    }

    @Test
    void whatOthersSayNeverStopsANode() {
        everyHalfSecond(2, () -> check.onConflictReported(now));
        assertThat(passes()).as("the reported holder may still respond").isFalse();
        everyHalfSecond(3_600, () -> check.onConflictReported(now));
        assertThat(passes()).as("the reported holder never responded").isTrue();
    }

    @Test
    void aLivingProcessKeepsItsName() {
        assertThat(claims(8)).containsOnly(false);
        assertThat(passes()).isFalse();
        assertThat(claims(1)).contains(true);
    }

    @Test
    void aProcessThatFallsSilentLosesItsName() {
        claims(5);
        everyHalfSecond(2, () -> check.onConflictReported(now));
        assertThat(passes()).isFalse();
        now += 3_000;
        assertThat(passes()).isTrue();
    }

    @Test
    void aNodeThatWasAcceptedGoesOn() {
        check.onMembersReceived();
        assertThat(passes()).isTrue();
        check.accept();
        assertThat(claims(100)).containsOnly(false);
    }

    /** Two clones that start together both pass the check, but a server stores only one of them. */
    @Test
    void nodeThatNoServerHasAcceptedGivesWay() {
        check.onMembersReceived();
        assertThat(passes()).isTrue();
        assertThat(claims(100)).contains(true);
    }

    /** A node starts alone if the other members respond too late. */
    @Test
    void aNodeThatMeetsOthersLaterIsAcceptedAfterAWhile() {
        assertThat(check.canProceed(now, false, now)).isTrue();
        assertThat(check.hasMetOthers()).isFalse();
        check.onNeighborsPresent(now);
        assertThat(check.isAccepted()).isFalse();
        everyHalfSecond(12, () -> check.onNeighborsPresent(now));
        assertThat(check.isAccepted()).isTrue();
    }

    @Test
    void aNodeThatMeetsTheHolderOfItsNameLaterGivesWay() {
        assertThat(check.canProceed(now, false, now)).isTrue();
        everyHalfSecond(
                8,
                () -> {
                    check.onNeighborsPresent(now);
                    check.onClaim(now);
                });
        assertThat(check.isAccepted()).isFalse();
        assertThat(claims(1)).contains(true);
    }
}
