package registry.agent.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.EmptyMembership;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.api.ApiException;
import registry.api.Member;
import registry.api.json.Json;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView;
import registry.common.net.IpAddresses;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.Datacenters;
import registry.rpc.RequestId;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;
import registry.server.ServerRoutes;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;
import registry.server.kv.KvEndpoint;
import registry.server.rpc.LeaderForwarder;
import registry.testsupport.OpenSsl;

/** Tests federation between servers of several datacenters over real connections. */
@Execution(ExecutionMode.CONCURRENT)
class WanDirectoryTest {

    private static final ServerRequest READ = ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a");

    private final List<AutoCloseable> opened = new ArrayList<>();

    private Keyring keys = Keyring.off();
    private TransportTls siteTls;

    private <T extends AutoCloseable> T closeLater(T resource) {
        opened.add(resource);
        return resource;
    }

    /**
     * Reserves a port until the test ends, so that a concurrent test cannot be assigned the port while its server is
     * stopped. The reserving socket does not listen, so connections are refused and a server can still bind the port
     * with {@code SO_REUSEADDR}.
     */
    private int reservePort() throws IOException {
        Socket socket = closeLater(new Socket());
        socket.setReuseAddress(true);
        socket.bind(new InetSocketAddress("127.0.0.1", 0));
        return socket.getLocalPort();
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable resource : opened.reversed()) {
            resource.close();
        }
    }

    /**
     * A fake leader of one datacenter. It responds to non-blocking reads with the name of its datacenter, keeps
     * blocking queries pending, and records the request IDs of writes.
     */
    private final class Site implements ServerClient, AutoCloseable {
        final String datacenter;
        final List<RequestId> writes = new CopyOnWriteArrayList<>();
        final HeldReads held = new HeldReads();
        volatile List<String> otherVoters = List.of();
        volatile boolean hasQuorum = true;
        private final Transport transport = new Transport(() -> datacenter(), siteTls, keys);
        private final LeaderForwarder rpc;
        private final InetSocketAddress at;

        /**
         * Starts the server.
         *
         * @param port the port, or 0 for any free port
         */
        Site(String datacenter, int port, Datacenters others) throws IOException {
            this(datacenter, new InetSocketAddress("127.0.0.1", port), others);
        }

        Site(String datacenter, InetSocketAddress address, Datacenters others) throws IOException {
            this.datacenter = datacenter;
            at = transport.listen(address);
            rpc = new LeaderForwarder(this, transport, datacenter + "-s1", address(), others, ServerRoutes::find);
            transport.serve(rpc.service(() -> false));
            transport.serve(rpc.wanService(datacenter, this::self, () -> false));
            closeLater(this);
        }

        private String datacenter() {
            return datacenter;
        }

        private Member self() {
            var tags = new TreeMap<>(Map.of("dc", datacenter, "role", "consul"));
            return new Member("s1", "10.0.0.1", 8301, tags, 1, 1, 5, 2, 2, 5, 4);
        }

        @Override
        public ApiResponse call(ServerRequest request) throws InterruptedException {
            if (!hasQuorum) {
                throw ApiException.noLeader();
            }
            if (request.isWrite()) {
                writes.add(WriteContext.id());
                return ApiResponse.json("true".getBytes(UTF_8));
            }
            String body = request.route() == HealthEndpoint.SERVICE ? "[]" : datacenter;
            return request.minIndex() > 0
                    ? held.awaitResponse()
                    : ApiResponse.json(body.getBytes(UTF_8)).withIndex(5);
        }

        String address() {
            return IpAddresses.withPort(IpAddresses.shortest(at.getAddress()), at.getPort());
        }

        @Override
        public Optional<String> leaderAddress() {
            return Optional.of(address());
        }

        @Override
        public List<String> peers() {
            return Stream.concat(Stream.of(address()), otherVoters.stream()).toList();
        }

        @Override
        public void close() {
            rpc.close();
            transport.close();
        }
    }

    private WanDirectory directoryOf(Site... sites) throws ConfigException {
        return directoryWith(Stream.of(sites).map(Site::address).toArray(String[]::new));
    }

    private WanDirectory directoryWith(String... entries) throws ConfigException {
        String servers = new String(Json.write(entries), UTF_8);
        String settings = "\"retry_interval_wan\": \"1s\", \"retry_join_wan\": %s";
        var directory = closeLater(new WanDirectory(config(settings.formatted(servers)), null, keys));
        directory.start();
        return directory;
    }

    private static AgentConfig config(String settings) throws ConfigException {
        var flags = Json.mapper().createObjectNode().put("server", true);
        var sources = new ConfigSources(true, List.of(), "", List.of("{" + settings + "}"), flags);
        return ConfigLoader.load(sources).config();
    }

    /** Returns the RPC client of a client agent whose only server is {@code site}. */
    private RpcClient clientOf(Site site) {
        Transport transport = closeLater(new Transport(() -> site.datacenter(), null));
        var none = new TreeMap<String, String>();
        MembershipView members = new EmptyMembership() {
            @Override
            public List<Peer> all() {
                int port = site.at.getPort();
                return List.of(new Peer("", "s1", "127.0.0.1", true, port, State.ALIVE, none, none));
            }
        };
        RpcClient client = closeLater(new RpcClient(members, transport, "c1"));
        await().until(() -> client.leaderAddress().isPresent());
        return client;
    }

    private static String read(ServerClient servers) throws InterruptedException {
        return new String(servers.call(READ).body(), UTF_8);
    }

    @Test
    void forwardsClientRequestsToRemoteDatacenter() throws Exception {
        var remote = new Site("dc2", 0, Datacenters.NONE);
        WanDirectory datacenters = directoryOf(remote);
        var local = new Site("dc1", 0, datacenters);
        RpcClient client = clientOf(local);
        await().untilAsserted(() -> assertThat(client.datacenters()).containsExactly("dc2"));

        assertThat(read(client.in("dc2"))).isEqualTo("dc2");
        assertThat(read(client)).isEqualTo("dc1");
        assertThat(client.in("dc2")
                        .write(CatalogEndpoint.DEREGISTER, Credential.NONE, "")
                        .found())
                .isTrue();
        assertThat(local.writes).isEmpty();
        // The write keeps the client's request ID, so it is deduplicated regardless of which server forwards it.
        assertThat(remote.writes).singleElement().isNotNull();
        assertThatThrownBy(() -> read(client.in("dc3"))).hasMessage("No path to datacenter");

        await().until(() -> !datacenters.members().isEmpty());
        // If a status probe times out, the server is reported as failed until a probe succeeds.
        await().untilAsserted(() -> {
            Member server = datacenters.members().getFirst();
            assertThat(server.addr()).isEqualTo("127.0.0.1");
            assertThat(server.status()).isEqualTo(Member.ALIVE);
        });
    }

    @Test
    void listsIpv6MemberInShortestForm() throws Exception {
        var loopback = new InetSocketAddress("::1", 0);
        assumeTrue(NetworkInterface.getByInetAddress(loopback.getAddress()) != null, "this host has no IPv6");
        WanDirectory datacenters = directoryOf(new Site("dc2", loopback, Datacenters.NONE));

        await().until(() -> !datacenters.members().isEmpty());

        assertThat(datacenters.members().getFirst().addr()).isEqualTo("::1");
    }

    private void enableEncryption() throws Exception {
        String key = "\"encrypt\": \"pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=\"";
        keys = Keyring.open(config(key).gossip().security(), null);
    }

    /** No requests are sent during the replacements, so the directory is idle. */
    @Test
    void followsRollingReplacementAndReportsDeadConfiguredAddress() throws Exception {
        enableEncryption();
        var voters = new ArrayList<Site>();
        for (int i = 0; i < 3; i++) {
            addVoter(voters);
        }
        Site configured = voters.getFirst();
        WanDirectory datacenters = directoryOf(configured);
        await().until(() -> aliveCount(datacenters) == 3);
        assertThat(datacenters.warning()).isEmpty();

        var random = new Random(Long.getLong("registry.seed", 1));
        for (int i = 0; i < 8; i++) {
            Site replaced = voters.remove(i < 3 ? 0 : random.nextInt(3));
            Site added = addVoter(voters);
            replaced.close();
            await().until(() -> ((RemoteDatacenterClient) datacenters.in("dc2")).isResponsive(added.address()));
        }
        assertThat(read(datacenters.in("dc2"))).isEqualTo("dc2");
        await().until(() -> datacenters.members().size() == 4 && aliveCount(datacenters) == 3);
        await().until(() -> datacenters.warning().orElse("").contains("from " + configured.address() + ";"));

        new Site("dc2", configured.at.getPort(), Datacenters.NONE);
        await().until(() -> datacenters.warning().isEmpty());
    }

    @Test
    void entryIsProblemOnlyIfNoneOfItsAddressesResponds() throws Exception {
        var remote = new Site("dc2", reservePort(), Datacenters.NONE);
        String settings = """
                "retry_interval_wan": "1s", "retry_join_wan": [
                  "exec=sleep 600", "exec=false", "exec=echo %s 127.0.0.1:%d", "exec=printf 127.0.0.1:%<d"]
                """.formatted(remote.address(), reservePort());
        var datacenters = closeLater(new WanDirectory(config(settings), null, keys));
        datacenters.start();
        await().until(() -> datacenters.warning().orElse("").contains("from exec=false, exec=printf"));
        await().until(() -> datacenters.names().contains("dc2"));
        assertThat(read(datacenters.in("dc2"))).isEqualTo("dc2");

        remote.close();
        await().until(() -> datacenters.warning().orElse("").contains("from exec=echo, "));
    }

    @Test
    void localServerDoesNotHideThatTheRestOfItsEntryIsUnreachable() throws Exception {
        String local = new Site("dc1", 0, Datacenters.NONE).address();
        int remotePort = reservePort();
        WanDirectory datacenters = directoryWith(local, "exec=echo %s 127.0.0.1:%d".formatted(local, remotePort));
        awaitUnresponsive(datacenters, "exec=echo");

        var remote = new Site("dc2", remotePort, Datacenters.NONE);
        await().until(() -> datacenters.warning().isEmpty());

        remote.close();
        awaitUnresponsive(datacenters, "exec=echo");
    }

    @Test
    void reportsLostDatacenterButNotLocalClientAgentsWhileAnotherEntryWorks() throws Exception {
        String local = new Site("dc1", 0, Datacenters.NONE).address();
        var lost = new Site("dc2", reservePort(), Datacenters.NONE);
        WanDirectory datacenters = directoryWith(
                "exec=echo %s %s".formatted(local, lost.address()),
                "exec=env echo %s 127.0.0.1:%d".formatted(local, reservePort()),
                new Site("dc3", 0, Datacenters.NONE).address());
        await().until(() -> aliveCount(datacenters) == 2);

        lost.close();

        awaitUnresponsive(datacenters, "exec=echo");
    }

    private static void awaitUnresponsive(WanDirectory datacenters, String entries) {
        await().untilAsserted(() -> assertThat(datacenters.warning().orElse("")).contains("from " + entries + ";"));
    }

    @Test
    void forgetsReplacedAddressWhileAnotherEntryDoesNotResolve(@TempDir Path directory) throws Exception {
        Path list = directory.resolve("addresses");
        Files.writeString(list, new Site("dc2", 0, Datacenters.NONE).address());
        String settings = """
                "retry_interval_wan": "1s", "retry_join_wan": ["127.0.0.1:unknown", "exec=cat %s", "%s", "127.0.0.1:%d"]
                """.formatted(list, new Site("dc1", 0, Datacenters.NONE).address(), reservePort());
        var datacenters = closeLater(new WanDirectory(config(settings), null, keys));
        datacenters.start();
        await().until(datacenters::names, List.of("dc2")::equals);

        Files.writeString(list, new Site("dc3", 0, Datacenters.NONE).address());
        await().until(datacenters::names, List.of("dc3")::equals);
    }

    @Test
    void keepsDatacenterWhileItsNewAddressIsBeingDiscovered(@TempDir Path directory) throws Exception {
        Path list = Files.writeString(directory.resolve("addresses"), new Site("dc2", 0, Datacenters.NONE).address());
        String settings = "\"retry_interval_wan\": \"20s\", \"retry_join_wan\": [\"exec=cat %s\"]";
        var datacenters = closeLater(new WanDirectory(config(settings.formatted(list)), null, keys));
        datacenters.start();
        await().until(datacenters::names, List.of("dc2")::equals);
        ServerSocket silent = closeLater(new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1")));
        silent.setSoTimeout(60_000);

        Path next = Files.writeString(directory.resolve("next"), "127.0.0.1:" + silent.getLocalPort());
        Files.move(next, list, StandardCopyOption.ATOMIC_MOVE);
        // Wait for the first byte of the handshake.
        closeLater(silent.accept()).getInputStream().skipNBytes(1);

        assertThat(datacenters.names()).containsExactly("dc2");
        assertThat(read(datacenters.in("dc2"))).isEqualTo("dc2");
    }

    private Site addVoter(List<Site> voters) throws IOException {
        voters.add(new Site("dc2", reservePort(), Datacenters.NONE));
        voters.forEach(each -> each.otherVoters = voters.stream()
                .filter(other -> other != each)
                .map(Site::address)
                .toList());
        return voters.getLast();
    }

    private static long aliveCount(WanDirectory datacenters) {
        return datacenters.members().stream()
                .filter(each -> each.status() == Member.ALIVE)
                .count();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void sendsNoRequestToUnverifiedAddress(boolean isEncrypted) throws Exception {
        var withoutKey = new Site("dc2", 0, Datacenters.NONE);
        if (isEncrypted) {
            enableEncryption();
        }
        var otherDatacenter = new Site("dc3", 0, Datacenters.NONE);
        var remote = new Site("dc2", reservePort(), Datacenters.NONE);
        remote.otherVoters =
                List.of("", "a.invalid:1", "127.0.0.1:99999", withoutKey.address(), otherDatacenter.address());
        WanDirectory datacenters = directoryOf(remote);
        await().until(() -> aliveCount(datacenters) > 0);
        var client = (RemoteDatacenterClient) datacenters.in("dc2");
        client.refreshServers();
        assertThat(client.servers()).hasSize(isEncrypted ? 3 : 1);
        remote.close();

        assertThatThrownBy(() -> read(client)).hasMessageStartingWith("Remote DC has no server");
    }

    @ParameterizedTest
    @Tag("verify")
    @CsvSource({
        "server.dc2.consul, dc2, true,  true",
        "*.dc2.consul,      dc2, true,  true",
        "client.dc1.consul, dc2, false, true",
        "client.dc1.consul, any, true,  false",
        "client.dc1.consul, dc1, true,  false",
        "client.dc1.consul, '',  true,  false",
        "client.dc2.consul, dc2, true,  false",
        "server.dc1.consul, dc2, true,  false",
        "server.dc2.other,  dc2, true,  false"
    })
    void discoversOnlyDatacenterThatCertificateCovers(
            String name, String announced, boolean verifiesHostname, boolean isAccepted, @TempDir Path directory)
            throws Exception {
        var openSsl = new OpenSsl(directory);
        openSsl.issue("ca", "ca", "/CN=Root", OpenSsl.CA);
        openSsl.issue("peer", "ca", "/CN=Peer", "subjectAltName=DNS:" + name);
        int port = reservePort();
        AgentConfig config = config("""
                        "ca_file": "%s/ca.pem", "cert_file": "%<s/peer.pem", "key_file": "%<s/peer.key",
                        "verify_outgoing": true, "verify_server_hostname": %b,
                        "retry_interval_wan": "1h", "retry_join_wan": ["127.0.0.1:%d"]
                        """.formatted(directory, verifiesHostname, port));
        siteTls = new TransportTls(config.rpcTls());
        var remote = new Site(announced, port, Datacenters.NONE);
        var datacenters = closeLater(new WanDirectory(config, siteTls, keys));
        datacenters.start();

        if (!isAccepted) {
            String cause = "is not valid for server.%s.consul".formatted(announced);
            await().until(() -> datacenters.discoveryError() == null
                    || datacenters.warning().orElse("").contains(cause));
            assertThat(datacenters.names()).isEmpty();
            assertThatThrownBy(() -> datacenters.in(announced)).hasMessageContaining(cause);

            remote.close();
            openSsl.issue("peer", "ca", "/CN=Peer", "subjectAltName=DNS:server.dc2.consul");
            siteTls = new TransportTls(config.rpcTls());
            new Site("dc2", port, Datacenters.NONE);
        }
        await().until(() -> aliveCount(datacenters) == 1);
        assertThat(datacenters.names()).containsExactly("dc2");
        assertThat(datacenters.warning()).isEmpty();
    }

    @Test
    void propagatesCancellationToRemoteDatacenter() throws Exception {
        var remote = new Site("dc2", 0, Datacenters.NONE);
        var local = new Site("dc1", 0, directoryOf(remote));
        RpcClient client = clientOf(local);
        await().until(() -> client.datacenters().contains("dc2"));
        ServerRequest blocked = READ.waiting(5, Duration.ofMinutes(1));
        Future<ApiResponse> pending = HeldReads.startRead(client.in("dc2"), blocked);
        await().until(() -> remote.held.size() == 1);
        pending.cancel(true);
        awaitWakeUp().until(() -> remote.held.interruptedCount() == 1);
    }

    /** registry-haproxy keeps a backup only for the first of these errors. */
    @Test
    void reportsNoLeaderOnlyIfRemoteDatacenterSaysSo() throws Exception {
        var remote = new Site("dc2", reservePort(), Datacenters.NONE);
        WanDirectory datacenters = directoryOf(remote);
        await().until(() -> aliveCount(datacenters) == 1);
        ServerClient withoutRetries = request -> datacenters.in("dc2").call(request, 0);
        Future<ApiResponse> pending = HeldReads.startRead(withoutRetries, READ.waiting(5, Duration.ofMinutes(5)));
        await().until(() -> remote.held.size() == 1);

        remote.hasQuorum = false;
        assertThatThrownBy(() -> read(withoutRetries)).hasMessage("No cluster leader");

        remote.close();
        assertThatThrownBy(pending::get).hasRootCauseMessage("the server at %s is not responding", remote.address());
        assertThatThrownBy(() -> read(withoutRetries)).hasMessageStartingWith("Remote DC has no server");
    }

    @Test
    void failsFastOnceDatacenterIsUnreachable() throws Exception {
        var remote = new Site("dc2", reservePort(), Datacenters.NONE);
        WanDirectory datacenters = directoryOf(remote);
        await().until(() -> !datacenters.members().isEmpty());
        ServerClient servers = datacenters.in("dc2");
        assertThat(read(servers)).isEqualTo("dc2");
        remote.close();

        assertThatThrownBy(() -> read(servers))
                .hasMessageStartingWith("Remote DC has no server currently reachable: dc2");
        assertThatThrownBy(() -> servers.write(CatalogEndpoint.DEREGISTER, Credential.NONE, ""))
                .isInstanceOfSatisfying(
                        ApiException.class, e -> assertThat(e.kind()).isEqualTo(ApiException.Kind.UNREACHABLE));
        assertThat(datacenters.names()).containsExactly("dc2");
        assertThat(datacenters.members().getFirst().status()).isEqualTo(Member.FAILED);

        new Site("dc2", remote.at.getPort(), Datacenters.NONE);
        await().ignoreExceptions().until(() -> read(servers).equals("dc2"));
    }

    /**
     * Until all datacenters have been discovered, a query with {@code dc=any} must fail instead of returning an empty
     * result. An undiscovered datacenter may have instances of the service.
     */
    @Test
    void reportsUndiscoveredDatacenterAsMissing() throws Exception {
        var offline = new Site("dc2", reservePort(), Datacenters.NONE);
        offline.close();
        WanDirectory datacenters = directoryOf(offline);
        RpcClient client = clientOf(new Site("dc1", 0, datacenters));
        ServerRequest web = ServerRequest.of(HealthEndpoint.SERVICE, Credential.NONE, "web");
        assertThatThrownBy(() -> new DatacenterFailoverClient(client).in("any").call(web))
                .hasMessageContaining("have not responded yet");

        new Site("dc2", offline.at.getPort(), Datacenters.NONE);
        await().until(() -> datacenters.discoveryError() == null);
        assertThat(new DatacenterFailoverClient(client).in("any").call(web).found())
                .isTrue();
    }

    @Test
    @Tag("verify")
    void discoveryTimesOutOnlyAfterSlowLookupHasEnded(@TempDir Path directory) throws Exception {
        Path script = Files.writeString(directory.resolve("list"), "sleep 18; exit 1");
        String address = new Site("dc2", 0, Datacenters.NONE).address();
        String settings = "\"retry_join_wan\": [\"%s\", \"exec=sh %s\"]".formatted(address, script);
        var datacenters = closeLater(new WanDirectory(config(settings), null, keys));
        datacenters.start();
        await().until(() -> datacenters.discoveryError() == null);
        assertThat(datacenters.warning().orElse("")).contains("exec=sh");
    }

    /**
     * The datacenter at an address can change, for example when the address is reassigned to another host or a
     * misconfigured datacenter name is corrected.
     */
    @Test
    void rediscoversServerThatChangesDatacenter() throws Exception {
        var remote = new Site("dc1", reservePort(), Datacenters.NONE);
        WanDirectory datacenters = directoryOf(remote);
        for (String name : List.of("dc2", "dc3")) {
            remote.close();
            remote = new Site(name, remote.at.getPort(), Datacenters.NONE);
            await().until(() -> datacenters.names().equals(List.of(name)));
            assertThat(read(datacenters.in(name))).isEqualTo(name);
        }
        assertThatThrownBy(() -> datacenters.in("dc2")).hasMessage("No path to datacenter");
    }
}
