package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests a session whose leader has exited, and whose only member is in another process group. */
class ProcessSessionTest {
    private ProcessSession session;
    private long leaderPid;
    private long memberPid;

    @BeforeEach
    void startSession() throws Exception {
        Process leader = ChildProcess.startInNewSession(
                new ProcessBuilder("bash", "-c", "set -m; sleep 600 >/dev/null & echo $!"));
        leaderPid = leader.pid();
        session = new ProcessSession(leaderPid);
        memberPid = Long.parseLong(leader.inputReader().readLine());
        leader.waitFor();
    }

    @AfterEach
    void killSession() {
        session.kill();
    }

    @Test
    void findsMemberAmongNewIds() {
        assertThat(session.mayHaveMembers(recentStart(), () -> memberPid)).isTrue();
    }

    @Test
    void skipsScanIfNoIdIsNew() {
        assertThat(session.mayHaveMembers(recentStart(), () -> leaderPid)).isFalse();
    }

    @Test
    void scansIfIdIsAssignedDuringTest() {
        var lastPids = LongStream.of(leaderPid, memberPid).iterator();

        assertThat(session.mayHaveMembers(recentStart(), lastPids::nextLong)).isTrue();
    }

    @Test
    void scansAfterIdsWrapAround() {
        assertThat(session.mayHaveMembers(recentStart(), () -> leaderPid - 1)).isTrue();
    }

    @Test
    void scansIfIdsMayHaveCompletedCycle() {
        long startNanos = System.nanoTime() - Duration.ofSeconds(1).toNanos();

        assertThat(session.mayHaveMembers(startNanos, () -> leaderPid)).isTrue();
        assertThat(session.isRunning(startNanos)).isTrue();
    }

    /** Returns a time in the future, which stays recent on a slow host. */
    private static long recentStart() {
        return System.nanoTime() + Duration.ofHours(1).toNanos();
    }
}
