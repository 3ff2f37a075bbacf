package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.TestRecords;

class SeenBroadcastsTest {
    @Test
    void acceptsNewBroadcastOfRevertedOriginatorButNoEvictedOne() {
        var seen = new SeenBroadcasts();
        MemberRecord before = TestRecords.member("a", "10.0.0.1", 8301);
        for (int time = 0; time < 10_000; time++) {
            seen.add(before, time, "old-" + time);
        }
        MemberRecord after =
                before.with(before.metadata(), before.incarnation(), before.version() + 1, before.state(), 0);

        assertThat(seen.add(after, 5, "new")).isTrue();
        assertThat(seen.add(after, 5, "new")).isFalse();
        assertThat(seen.add(before, 5, "old-5")).isFalse();
    }
}
