package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.EnumSource.Mode.EXCLUDE;

import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.it.fixture.NodeLogs;
import registry.testsupport.RequiresPrograms;

/** Runs the short histories that depend most on the internals of JRaft and JGroups. */
@ExtendWith(NodeLogs.class)
final class KnownHistoriesIT {
    private static final int LEFT = 3;

    @AutoClose
    private final OperatedCluster cluster = new OperatedCluster(/* cleansUpDeadServers= */ false);

    private final Writes writes = new Writes(cluster);
    private final Promises promises = new Promises(cluster, writes);

    KnownHistoriesIT() throws IOException {}

    @Test
    void serversThatRestartedAsNonVotersElectNewLeader() {
        cluster.bootstrap(List.of(cluster.addHost()));
        cluster.holdPromotions(true);
        List<Member> added = List.of(cluster.addServer(cluster.addHost()), cluster.addServer(cluster.addHost()));
        added.forEach(cluster::start);
        promises.checkWrites();
        for (Member server : added) {
            cluster.stop(server, "TERM");
            cluster.start(server);
        }
        promises.checkWrites();
        cluster.holdPromotions(false);
        cluster.awaitHealthy();

        promises.checkFailover();
    }

    /** Needs five voters, so that the leader keeps its quorum without the returning voter and the transfer's target. */
    @Test
    void voterCatchesUpWhenItReturnsAfterTransferHasTimedOut() {
        cluster.bootstrap(Stream.generate(cluster::addHost).limit(5).toList());
        cluster.awaitHealthy();
        Member returning = cluster.runningServersExcept(cluster.awaitLeader()).getFirst();
        cluster.stop(returning, "KILL");
        cluster.changeLeader();
        promises.checkWrites();
        Member target = cluster.runningServersExcept(cluster.awaitLeader()).getFirst();
        String targetId = target.nodeId();
        cluster.stop(target, "KILL");
        // The transfer times out. The response is not checked, because a busy host can hold an election first.
        cluster.transferLeadership(targetId);

        cluster.start(returning);

        promises.checkWrites();
    }

    @ParameterizedTest
    @EnumSource(names = "ADVERTISED_ADDRESS", mode = EXCLUDE)
    @RequiresPrograms("haproxy")
    void clientThatJoinsAtAnotherAddressSendsEventsAnswersKeyringRequestsAndLeaves(JoinRoute route) {
        // The client gets the lower address, because JGroups rejects a second connection only from a lower address.
        Member client = cluster.addClient(cluster.addHost());
        client.route = route;
        cluster.bootstrap(List.of(cluster.addHost()));
        Member server = cluster.awaitLeader();
        cluster.start(client);
        cluster.awaitHealthy();

        promises.checkGossip();
        cluster.leave(client);

        cluster.await(client + " has left")
                .untilAsserted(() -> assertThat(server.get("/v1/agent/members"))
                        .filteredOn(member -> member.path("Name").asString().equals(client.name))
                        .map(member -> member.path("Status").asInt())
                        .containsExactly(LEFT));
    }
}
