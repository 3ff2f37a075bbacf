package registry.agent.gossip.seed;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.autojoin.AutoJoinEntry;
import registry.agent.autojoin.AutoJoinPoller;
import registry.agent.gossip.member.TestRecords;
import registry.agent.gossip.protocol.Seed;
import registry.agent.log.AgentLog;
import registry.common.task.VirtualClock;

class RetryJoinTest {
    private static final InetSocketAddress SELF = address("10.0.0.1", 8301);

    @TempDir
    private Path directory;

    private final Map<String, List<String>> names = new HashMap<>();

    private static InetSocketAddress address(String ip, int port) {
        try {
            return new InetSocketAddress(InetAddress.getByName(ip), port);
        } catch (UnknownHostException e) {
            throw new AssertionError(e);
        }
    }

    private InetAddress[] resolve(String host) throws UnknownHostException {
        List<String> addresses = names.getOrDefault(host, List.of());
        if (addresses.isEmpty()) {
            throw new UnknownHostException(host);
        }
        var found = new InetAddress[addresses.size()];
        for (int i = 0; i < found.length; i++) {
            found[i] = InetAddress.getByName(addresses.get(i));
        }
        return found;
    }

    private RetryJoin seeds(String... joinAddresses) {
        return new RetryJoin(
                this::resolve, List.of(joinAddresses), List.of(), 8301, directory.resolve("m.json"), SELF::equals);
    }

    private static List<InetSocketAddress> addresses(RetryJoin retryJoin) {
        return retryJoin.find(_ -> true).toContact().seeds().stream()
                .map(Seed::address)
                .toList();
    }

    @Test
    void resolvesAllAddressesOfNameOnEveryAttempt() {
        RetryJoin retryJoin = seeds("servers.example", "gone.example:9301");
        assertThat(addresses(retryJoin)).isEmpty();
        names.put("servers.example", List.of("10.0.0.1", "10.0.0.2", "10.0.0.3"));
        assertThat(addresses(retryJoin))
                .as("the local address is excluded")
                .containsExactly(address("10.0.0.2", 8301), address("10.0.0.3", 8301));
        names.put("servers.example", List.of("10.0.0.7"));
        names.put("gone.example", List.of("10.0.0.8"));
        assertThat(addresses(retryJoin)).containsExactly(address("10.0.0.7", 8301), address("10.0.0.8", 9301));
    }

    @Test
    void warnsOnceForEachUnresolvableNameDespiteFrequentAttempts() throws Exception {
        RetryJoin retryJoin = seeds("first.invalid", "second.invalid");
        List<String> lines = new CopyOnWriteArrayList<>();

        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            addresses(retryJoin);
            addresses(retryJoin);
        }

        assertThat(String.join("", lines))
                .containsOnlyOnce("name=first.invalid")
                .containsOnlyOnce("name=second.invalid");
    }

    @Test
    void findsOwnAddressAmongJoinAddresses() {
        names.put("servers.example", List.of("10.0.0.2", "10.0.0.1"));
        assertThat(seeds("servers.example").find(_ -> true).toContact().includesSelf())
                .isTrue();
        assertThat(seeds("10.0.0.2", "10.0.0.1:9301", "gone.example")
                        .find(_ -> true)
                        .toContact()
                        .includesSelf())
                .isFalse();
    }

    @Test
    void localAddressesDoNotCountAsOtherMembers() {
        assertThat(seeds("10.0.0.1", "10.0.0.1:8301").hasOthers()).isFalse();
        assertThat(seeds("10.0.0.1", "10.0.0.2").hasOthers()).isTrue();
        assertThat(seeds("10.0.0.1:9301").hasOthers()).as("another port").isTrue();
        names.put("me.example", List.of("10.0.0.1"));
        assertThat(seeds("me.example").hasOthers())
                .as("a host name may resolve to more addresses later")
                .isTrue();
    }

    @Test
    void doesNotRememberMembersAfterLeaving() {
        RetryJoin seeds = seeds();
        seeds.forget();
        assertThat(seeds.remember(List.of(TestRecords.member("n2", "10.0.0.2", 8301))))
                .isFalse();
        assertThat(seeds.find(_ -> true).toContact().seeds()).isEmpty();
    }

    @Test
    void keepsJoinedAddressUntilTheConfigurationChangesOrTheAgentLeaves() throws Exception {
        RetryJoin first = seeds("configured");
        first.add("joined");
        first.write();
        assertThat(seeds("other").names()).containsExactly("other");

        RetryJoin second = seeds("configured");
        assertThat(second.names()).containsExactly("configured", "joined");
        second.forget();
        second.write();
        assertThat(seeds("configured").names()).containsExactly("configured");
    }

    @Test
    void restoresMembersAndIncreasesIncarnationAfterRestart() throws Exception {
        names.put("10.0.0.2", List.of("10.0.0.2"));
        RetryJoin first = seeds();
        assertThat(first.hasOthers()).isFalse();
        first.remember(List.of(TestRecords.member("n1", "10.0.0.1", 8301), TestRecords.member("n2", "10.0.0.2", 8301)));
        first.write();
        RetryJoin second = seeds();
        assertThat(second.hasOthers()).isTrue();
        assertThat(second.find(_ -> true).toContact().seeds())
                .containsExactly(new Seed(address("10.0.0.2", 8301), "id-n2"));
        assertThat(seeds("10.0.0.2").find(_ -> true).toContact().seeds())
                .as("a join address accepts any node")
                .containsExactly(Seed.joinAddress(address("10.0.0.2", 8301)));
        assertThat(second.incarnation()).isGreaterThan(first.incarnation());
        // If the clock is behind the stored incarnation, the node increments the stored value.
        Files.writeString(directory.resolve("m.json"), "{\"Incarnation\": 99999999999999, \"Members\": {}}");
        RetryJoin third = seeds();
        assertThat(third.incarnation()).isEqualTo(100_000_000_000_000L);
        third.write();
        assertThat(seeds().incarnation()).isEqualTo(100_000_000_000_001L);
    }

    @Test
    void ignoresCorruptMemberFile() throws Exception {
        names.put("n", List.of("10.0.0.9"));
        Files.writeString(directory.resolve("m.json"), "{");
        assertThat(addresses(seeds("n"))).containsExactly(address("10.0.0.9", 8301));
    }

    private RetryJoin withEntry(String entry) {
        var clock = new VirtualClock();
        var poller = new AutoJoinPoller(AutoJoinEntry.parse(entry), Duration.ZERO, () -> false, () -> {}, clock);
        poller.start();
        clock.advance(Duration.ZERO);
        names.put("10.0.0.2", List.of("10.0.0.2"));
        return new RetryJoin(
                this::resolve, List.of(), List.of(poller), 8301, directory.resolve("m.json"), SELF::equals);
    }

    @Test
    void resultThatIsNotContactedRemainsJoinAddress() {
        names.put("10.0.0.1", List.of("10.0.0.1"));
        RetryJoin seeds = withEntry("exec=echo 10.0.0.1 10.0.0.2");
        Seed other = Seed.joinAddress(address("10.0.0.2", 8301));
        RetryJoin.Found found = seeds.find(_ -> false);
        assertThat(found.toContact().seeds()).isEmpty();
        assertThat(found.toContact().includesSelf()).isTrue();
        assertThat(found.joinAddresses()).containsExactly(other);

        seeds.add("10.0.0.2");
        assertThat(seeds.find(_ -> false).toContact().seeds()).containsExactly(other);
    }

    @Test
    void newResultsOfAutoJoinEntryAreNoChangeOfJoinAddresses() {
        RetryJoin first = withEntry("exec=echo 10.0.0.2");
        assertThat(first.hasOthers()).isTrue();
        assertThat(addresses(first)).containsExactly(address("10.0.0.2", 8301));
        first.add("joined.test");
        first.tryWrite();

        assertThat(withEntry("exec=echo 10.0.0.3").names()).containsExactly("joined.test", "exec=echo");
        assertThat(withEntry("exec=false").names()).containsExactly("exec=false");
    }

    @Test
    void runsNoCommandFromMemberFile() {
        String entry = "exec=touch " + directory.resolve("ran");
        RetryJoin first = seeds();
        first.add(entry);
        first.tryWrite();

        assertThat(seeds().names()).containsExactly(entry);
        assertThat(addresses(seeds())).isEmpty();
        assertThat(directory.resolve("ran")).doesNotExist();
    }
}
