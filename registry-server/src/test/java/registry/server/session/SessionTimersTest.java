package registry.server.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.server.session.SimulatedServers.GRACE;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.server.session.SimulatedServers.Server;

/** Tests each rule of {@link SessionTimers} with the events that need it. */
class SessionTimersTest {
    private final SimulatedServers servers = new SimulatedServers();
    private final Server first = servers.all.get(0);
    private final Server second = servers.all.get(1);
    private final String id = servers.create();

    @Test
    void renewalsKeepSessionWhileDisksStall() {
        servers.stallDisks();
        renewFor(Duration.ofMinutes(1));
        servers.resumeDisks();

        assertExpiresAfter(GRACE);
    }

    @Test
    void followerDoesNotRenew() {
        second.follow();

        assertThat(second.renew(id)).isFalse();
    }

    @Test
    void replacedLeaderDoesNotRenew() {
        servers.elect(second, true);

        assertThat(first.renew(id)).isFalse();
    }

    @Test
    void renewalFailsIfItsTermEndsDuringConfirmation() {
        servers.afterConfirmation = () -> {
            servers.elect(second, true);
            servers.elect(first, true);
        };

        assertThat(first.renew(id)).isFalse();
    }

    @Test
    void renewalsAreRejectedAfterExpirationTimedOut() {
        servers.stallDisks();
        servers.clock.advance(GRACE);
        for (int i = 0; i < 3; i++) {
            assertThat(first.runTask()).isFalse();
            assertThat(first.renew(id)).isFalse();
        }

        servers.resumeDisks();

        assertThat(servers.sessions()).isEmpty();
    }

    @Test
    void rejectedRenewalExtendsNothing() {
        servers.clock.advance(GRACE.dividedBy(2));
        servers.afterConfirmation = first::stopLeading;
        assertThat(first.renew(id)).isFalse();
        first.startLeading();

        assertExpiresAfter(GRACE.dividedBy(2));
    }

    @Test
    void decisionToExpireDoesNotOutliveItsTerm() {
        servers.clock.advance(GRACE);
        servers.afterDecision = () -> {
            servers.elect(second, true);
            renewFor(Duration.ofMinutes(1));
            // The command stores the cluster time, which is now long past the session's stored deadline.
            second.propose(new SessionOp.Destroy("other"));
            servers.elect(first, true);
        };

        first.runTask();

        assertExpiresAfter(GRACE);
    }

    @Test
    void restoreRestartsTtlOfExistingSession() {
        byte[] snapshot = snapshotWithPastDeadline();
        servers.clock.advance(GRACE.minusSeconds(1));

        servers.restore(snapshot);

        assertExpiresAfter(GRACE);
    }

    @Test
    void restoreRestartsTtlOfSessionThatExpiredInTheSameTerm() {
        byte[] snapshot = snapshotWithPastDeadline();
        assertExpiresAfter(GRACE);

        servers.restore(snapshot);

        assertThat(first.renew(id)).isTrue();
        assertExpiresAfter(GRACE);
    }

    @Test
    void restoreDoesNotRevokeDecisionToExpire() {
        byte[] snapshot = snapshotWithPastDeadline();
        servers.clock.advance(GRACE);
        servers.afterDecision = () -> {
            servers.restore(snapshot);
            assertThat(first.renew(id)).isFalse();
        };

        first.runTask();

        assertThat(servers.sessions()).isEmpty();
    }

    @Test
    void movingSessionToNewNodeNameRestartsTtlOnce() {
        servers.clock.advance(GRACE.minusSeconds(1));

        servers.registerNode("X");

        assertExpiresAfter(GRACE);
    }

    @Test
    void newLeaderRestartsTtlOfSessionWhoseStoredDeadlineHasPassed() {
        snapshotWithPastDeadline();

        servers.elect(second, true);

        assertExpiresAfter(GRACE);
    }

    /** Cluster time restarts at the last command, so it is an hour behind in the new term. */
    @Test
    void timerDoesNotSurviveItsTerm() {
        renewFor(Duration.ofHours(1));

        servers.elect(first, true);

        assertExpiresAfter(GRACE);
    }

    /** During a transfer, the cluster time is that of the last command. */
    @Test
    void failedLeadershipTransferDoesNotShortenRenewal() {
        renewFor(Duration.ofMinutes(1));
        servers.clock.advance(GRACE.minusSeconds(1));
        servers.afterConfirmation = first::stopLeading;

        boolean isRenewed = first.renew(id);
        first.startLeading();

        assertExpiresAfter(isRenewed ? GRACE : Duration.ofSeconds(1));
    }

    @Test
    void renewalNeedsPermissionForSessionThatAppearsDuringConfirmation() {
        byte[] snapshot = servers.saveSnapshot();
        first.propose(new SessionOp.Destroy(id));
        servers.afterConfirmation = () -> servers.restore(snapshot);
        var withoutRules = new Authorizer("token", CompiledPolicy.of(List.of(), false));

        assertThatThrownBy(() -> first.renewAs(withoutRules, id)).hasMessageContaining("Permission denied");
    }

    @Test
    void onlyLeaderReportsTimeSinceRenewal() {
        renewFor(Duration.ofMinutes(1));
        servers.clock.advance(Duration.ofSeconds(7));
        assertThat(first.sinceRenewal(id)).hasSeconds(7);
        assertThat(first.sinceRenewal("unknown")).isZero();

        first.stopLeading();
        assertThat(first.sinceRenewal(id)).isZero();
        servers.elect(first, true);
        assertThat(first.sinceRenewal(id)).isZero();
    }

    private byte[] snapshotWithPastDeadline() {
        renewFor(Duration.ofMinutes(1));
        first.propose(new SessionOp.Destroy("other"));
        return servers.saveSnapshot();
    }

    private void renewFor(Duration time) {
        for (int seconds = 0; seconds < time.toSeconds(); seconds += 10) {
            servers.clock.advance(Duration.ofSeconds(10));
            servers.leader.runTask();
            assertThat(servers.leader.renew(id)).isTrue();
        }
    }

    private void assertExpiresAfter(Duration time) {
        servers.leader.runTask();
        servers.clock.advance(time.minusMillis(1));
        servers.leader.runTask();
        assertThat(servers.sessions()).as("before the deadline").contains(id);
        servers.clock.advance(Duration.ofMillis(1));
        servers.leader.runTask();
        assertThat(servers.sessions()).as("at the deadline").doesNotContain(id);
    }
}
