package registry.server.autopilot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.rpc.membership.Predecessor;
import registry.rpc.membership.ServerIdentity;
import registry.rpc.membership.ServerIdentityPoller.Response;

/**
 * Tests how the cluster "old" reacts when the cluster "new" claims to have replaced it. The new
 * cluster was recovered from the disk of server s1.
 */
class SuccessionTest {
    private static final long TIMEOUT = Succession.CLAIM_TIMEOUT.toNanos();
    private static final List<Predecessor> CLAIM = List.of(new Predecessor("old", "s1"));
    private static final Map<String, String> ADDRESSES = Map.of("s1", "10.0.0.1:8300");

    private final Succession succession = new Succession(Set.of());
    private final ServerIdentity s1 = server("s1", "old", "10.0.0.1", List.of(), "s1", "s2", "s3");
    private final ServerIdentity s2 = server("s2", "old", "10.0.0.2", List.of(), "s1", "s2", "s3");
    private final ServerIdentity elsewhere = server("s1", "new", "10.0.0.9", CLAIM, "s1");

    private static ServerIdentity server(
            String raftId,
            String cluster,
            String host,
            List<Predecessor> predecessors,
            String... peers) {
        var facts = new ServerMetadata(raftId, cluster, 3, ServerMetadata.BootstrapVote.NONE);
        return new ServerIdentity(
                "dc1",
                "id-" + raftId,
                raftId,
                host + ":8300",
                facts.toMap(),
                predecessors,
                true,
                List.of(peers));
    }

    private boolean isReplaced(ServerIdentity self, long now, ServerIdentity... responding) {
        List<Response> responses =
                Arrays.stream(responding).map(server -> new Response(server, now)).toList();
        return succession
                .successor(self, responses, raftId -> ADDRESSES.getOrDefault(raftId, ""), now)
                .isPresent();
    }

    @Test
    void claimFromTheRecoveredServersAddressIsAcceptedImmediately() {
        assertThat(isReplaced(s2, 0, server("s1", "new", "10.0.0.1", CLAIM, "s1"))).isTrue();
    }

    @Test
    void claimFromAnotherAddressIsAcceptedAfterTheTimeout() {
        assertThat(isReplaced(s2, 0, elsewhere)).isFalse();
        assertThat(isReplaced(s2, TIMEOUT - 1, elsewhere)).isFalse();
        assertThat(succession.hasPendingClaim()).isTrue();
        assertThat(isReplaced(s2, TIMEOUT, elsewhere)).isTrue();
    }

    @Test
    void copyIsIgnoredEvenIfTheOriginalStopsLater() {
        assertThat(isReplaced(s2, 0, elsewhere, s1)).isFalse();
        assertThat(isReplaced(s2, 1, elsewhere, s1)).isFalse();
        assertThat(isReplaced(s2, 10 * TIMEOUT, elsewhere)).isFalse();
        assertThat(succession.copies()).containsExactly("new");
    }

    @Test
    void originalServerIgnoresItsOwnCopy() {
        assertThat(isReplaced(s1, 0, elsewhere)).isFalse();
        assertThat(isReplaced(s1, 10 * TIMEOUT, elsewhere)).isFalse();
    }

    @Test
    void copyWithdrawsItsClaimWhenItMeetsTheOriginal() {
        isReplaced(elsewhere, 0, s2);
        assertThat(succession.claims(CLAIM))
                .as("another old server proves nothing")
                .isEqualTo(CLAIM);
        isReplaced(elsewhere, 1, s1);
        assertThat(succession.claims(CLAIM)).isEmpty();
    }

    @Test
    void copyOfServerThatWasRemovedFromTheClusterIsIgnored() {
        ServerIdentity self = server("s2", "old", "10.0.0.2", List.of(), "s2", "s3", "s4");
        assertThat(isReplaced(self, 0, elsewhere)).isFalse();
        assertThat(isReplaced(self, 10 * TIMEOUT, elsewhere)).isFalse();
    }

    @Test
    void unrelatedClusterIsIgnored() {
        ServerIdentity unrelated =
                server("s1", "new", "10.0.0.1", List.of(new Predecessor("other", "s1")), "s1");
        assertThat(isReplaced(s2, 0, unrelated)).isFalse();
        assertThat(isReplaced(s2, 10 * TIMEOUT, unrelated)).isFalse();
    }

    @Test
    void replacedServerDoesNotStartUntilTheMarkerIsDeleted(@TempDir Path dataDir)
            throws IOException {
        Succession.markReplaced(dataDir, elsewhere);
        Path marker = dataDir.resolve("raft/replaced-by");
        assertThatThrownBy(() -> Succession.requireNotReplaced(dataDir))
                .hasMessageContainingAll("10.0.0.9:8300", "delete " + marker);

        Files.delete(marker);
        Succession.requireNotReplaced(dataDir);
    }
}
