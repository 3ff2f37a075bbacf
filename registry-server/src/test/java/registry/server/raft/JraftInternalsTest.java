package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.NodeId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.tngtech.archunit.core.domain.JavaMethod;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks assumptions about JRaft that no other test covers. ADR 7 lists all of them. */
class JraftInternalsTest {
    @Test
    void stepDownTimerFindsItsNodeByName(@TempDir Path directory) throws IOException {
        try (TestServer server = TestServer.open(directory)) {
            var self = new PeerId(server.consensus.stats().get("raft_id"), JraftNode.NO_PORT);
            var isChecked = new AtomicBoolean();

            RaftTimers.register(
                    new NodeId(JraftOptions.GROUP, self).toString(), 1_000, () -> isChecked.getAndSet(true), () -> {});

            await().untilTrue(isChecked);
        }
    }

    @Test
    void followerReadsElectionTimeoutForEachLeaderCheck() {
        JavaMethod check = new ClassFileImporter().importClass(NodeImpl.class).getMethod("isCurrentLeaderValid");

        assertThat(check.getMethodCallsFromSelf())
                .anyMatch(call -> call.getName().equals("getElectionTimeoutMs"));
    }
}
