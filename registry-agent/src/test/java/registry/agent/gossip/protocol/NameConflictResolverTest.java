package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import registry.agent.gossip.member.MemberRecord;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;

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

    /** Covers both sides of the margin, where only one of the processes sees a tie. */
    @Test
    void exactlyOneProcessWinsAlthoughUptimesArriveLate() {
        for (int lead = 0; lead <= 300; lead++) {
            for (int transit : List.of(0, 1, 30, 90)) {
                for (long incarnation = 4; incarnation <= 6; incarnation++) {
                    MemberRecord older = copy(1, incarnation);
                    MemberRecord newer = copy(2, 5);
                    boolean olderWins = NameConflictResolver.hasPrecedence(older, 9_000 + lead + transit, newer, 9_000);
                    if (olderWins) {
                        // The winner refutes the other record.
                        older = copy(1, 6);
                    }
                    assertThat(NameConflictResolver.hasPrecedence(newer, 9_000 + transit, older, 9_000 + lead))
                            .as("lead=%d transit=%d incarnation=%d", lead, transit, incarnation)
                            .isNotEqualTo(olderWins);
                }
            }
        }
    }

    @Test
    void tiedProcessThatIsStillStartingLoses() {
        MemberRecord starting = copy(2, 6).withState(State.STARTING, 0);
        assertThat(NameConflictResolver.hasPrecedence(starting, 9_001, copy(1, 5), 9_000))
                .isFalse();
        assertThat(NameConflictResolver.hasPrecedence(copy(1, 5), 9_000, starting, 9_001))
                .isTrue();
    }

    private static MemberRecord copy(int number, long incarnation) {
        return new MemberRecord(
                "golden",
                "c" + number,
                "10.0.0." + number,
                8301,
                /* server= */ false,
                8300,
                new TreeMap<>(),
                new TreeMap<>(),
                new UUID(0, number),
                incarnation,
                0,
                State.ALIVE,
                0);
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
