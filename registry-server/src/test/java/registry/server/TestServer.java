package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static registry.testsupport.Waits.WAKEUP_SECONDS;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.KvWrite;
import registry.api.Node;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.identity.MembershipView;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;
import registry.server.fsm.Fsm;
import registry.server.members.AgentNodeEndpoint;
import registry.server.raft.LocalConsensus;
import registry.server.rpc.TokenResolver;
import registry.server.state.State;
import registry.server.state.StateCodec;
import tools.jackson.databind.JsonNode;

/**
 * A test server that runs on {@link LocalConsensus} with a manual clock and fake gossip. It provides helper methods for
 * common requests.
 */
public final class TestServer implements AutoCloseable {
    /** A gossip membership that the test controls. */
    public static final class FakeMembers extends StubMembership {
        private final Map<String, Peer> peers = new TreeMap<>();
        private final List<Runnable> listeners = new ArrayList<>();
        private final Map<String, ProbeResult> probeResults = new ConcurrentHashMap<>();
        private final Map<String, Integer> probeCounts = new ConcurrentHashMap<>();

        @Override
        public synchronized List<Peer> all() {
            return List.copyOf(peers.values());
        }

        /** Sets the result of direct probes of a node. By default they fail. */
        public void respondToProbes(String name, ProbeResult result) {
            probeResults.put(name, result);
        }

        /** Returns the number of probes of a node so far. */
        public int probes(String name) {
            return probeCounts.getOrDefault(name, 0);
        }

        @Override
        public ProbeResult probe(Node node, String tokenDigest) {
            ProbeResult result = probeResults.getOrDefault(node.node(), ProbeResult.NOT_FOUND);
            probeCounts.merge(node.node(), 1, Integer::sum);
            return result;
        }

        @Override
        public synchronized void onChange(Runnable listener) {
            listeners.add(listener);
        }

        public void put(String name, String address, int rpcPort, MembershipView.State state) {
            put(name, address, rpcPort, state, "");
        }

        public void put(String name, String address, int rpcPort, MembershipView.State state, String id) {
            put(name, address, rpcPort, state, id, Map.of());
        }

        public void put(
                String name,
                String address,
                int rpcPort,
                MembershipView.State state,
                String id,
                Map<String, String> metadata) {
            List<Runnable> toNotify;
            synchronized (this) {
                peers.put(
                        name,
                        new Peer(
                                id,
                                name,
                                address,
                                rpcPort != 0,
                                rpcPort,
                                state,
                                new TreeMap<>(),
                                new TreeMap<>(metadata)));
                toNotify = List.copyOf(listeners);
            }
            toNotify.forEach(Runnable::run);
        }

        public synchronized void forget(String name) {
            peers.remove(name);
            listeners.forEach(Runnable::run);
        }
    }

    public static final Duration RECONNECT_TIMEOUT = Duration.ofHours(8);

    public final FakeMembers members;
    public final AtomicLong nanos;
    public final LocalConsensus consensus;
    public final Server server;

    /** The credential of the requests that this instance builds. */
    public final Credential credential;

    public TestServer() {
        this(Path.of("unused"));
    }

    public TestServer(Path dataDir) {
        this(dataDir, AclConfig.OFF);
    }

    public TestServer(Path dataDir, AclConfig acl) {
        this(dataDir, acl, null);
    }

    /**
     * Creates a server.
     *
     * @param tokens the token resolver, or null to use the server's default
     */
    TestServer(Path dataDir, AclConfig acl, @Nullable TokenResolver tokens) {
        members = new FakeMembers();
        nanos = new AtomicLong();
        credential = Credential.NONE;
        var config = ServerConfig.of(dataDir, builder -> {
            builder.nodeName = "n1";
            builder.options = ServerConfig.Options.of(options -> {
                options.electionTimeoutMillis = 300;
                options.raftSnapshotBytes = 1 << 20;
            });
            builder.reconnectTimeout = RECONNECT_TIMEOUT;
            builder.acl = acl;
            builder.typeOf = definition -> definition.tcp() == null ? "" : "tcp";
        });
        var clock = new TestClock(nanos::get, InstantSource.system());
        var created = new LocalConsensus[1];
        var factory = LocalConsensus.into(created);
        Consumer<String> halt = line -> {
            throw new AssertionError(line);
        };
        server = tokens == null
                ? new Server(config, factory, members, clock, halt)
                : new Server(config, tokens, factory, members, clock, halt);
        consensus = created[0];
    }

    private TestServer(TestServer original, Credential credential) {
        members = original.members;
        nanos = original.nanos;
        consensus = original.consensus;
        server = original.server;
        this.credential = credential;
    }

    /** Returns a view of the same server that puts the given token into the requests that it builds itself. */
    public TestServer as(String secret) {
        return new TestServer(this, new Credential.Token(secret));
    }

    /** A read that runs on its own thread. */
    public static final class Pending extends CompletableFuture<ApiResponse> {
        private final Thread thread;

        /** Starts the read, and returns when it has completed or is blocked. */
        public Pending(Callable<ApiResponse> read) {
            thread = Thread.ofVirtual().start(() -> {
                try {
                    complete(read.call());
                } catch (Exception e) {
                    completeExceptionally(e);
                }
            });
            while (!isDone()
                    && thread.getState() != Thread.State.WAITING
                    && thread.getState() != Thread.State.TIMED_WAITING) {
                Thread.yield();
            }
        }

        /** Cancels the read. */
        public void abort() {
            thread.interrupt();
        }
    }

    /** Returns a copy of the replicated state, as it is loaded from a Raft snapshot. */
    public State state() {
        try {
            var out = new ByteArrayOutputStream();
            consensus.applier().snapshot().writeTo(out);
            return new StateCodec(Fsm.TABLES).read(new ByteArrayInputStream(out.toByteArray()));
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    public boolean register(String json) {
        return write("PUT /v1/catalog/register", json);
    }

    /** Sends a catalog registration through the internal route that agents use to register their own node. */
    public boolean registerAsAgent(String json) {
        return write(AgentNodeEndpoint.REGISTER.name(), json);
    }

    public boolean deregister(String json) {
        return write("PUT /v1/catalog/deregister", json);
    }

    private boolean write(String method, String json) {
        return Boolean.parseBoolean(write(
                server, ServerRequest.of(TestRoutes.named(method), credential).withBody(json.getBytes(UTF_8))));
    }

    public boolean put(String key, String value) {
        return kv(KvWrite.Verb.SET, key, value, 0, 0);
    }

    public boolean kv(KvWrite.Verb verb, String key, String value, long flags, long index) {
        return kv(new KvWrite(verb, key, value.getBytes(UTF_8), flags, index, null));
    }

    public boolean kv(KvWrite write) {
        return Boolean.parseBoolean(write(server, request(write).with(credential)));
    }

    /** Returns the request that a client without a token sends for a KV write. */
    public static ServerRequest request(KvWrite write) {
        String index = Long.toUnsignedString(write.index());
        String session = String.valueOf(write.session());
        Map<String, List<String>> params = new TreeMap<>();
        switch (write.verb()) {
            case SET, DELETE -> {}
            case CAS, DELETE_CAS -> params.put("cas", List.of(index));
            case LOCK -> params.put("acquire", List.of(session));
            case UNLOCK -> params.put("release", List.of(session));
            case DELETE_TREE -> params.put("recurse", List.of(""));
        }
        if (write.flags() != 0) {
            params.put("flags", List.of(Long.toUnsignedString(write.flags())));
        }
        String method = write.verb().name().startsWith("DELETE") ? "DELETE" : "PUT";
        return ServerRequest.of(TestRoutes.named(method + " /v1/kv/"), Credential.NONE, write.key(), params)
                .withBody(write.value() == null ? new byte[0] : write.value());
    }

    /** Creates a session and returns its ID. */
    public String createSession(Session session) {
        return write("PUT /v1/session/create", "", session).path("ID").asString();
    }

    /**
     * Destroys or renews a session and returns the response body.
     *
     * @param verb {@code destroy} or {@code renew}
     */
    public String session(String verb, String id) {
        return write(server, ServerRequest.of(TestRoutes.named("PUT /v1/session/" + verb + "/"), credential, id));
    }

    /** Sends a write and returns the response body as text. */
    public static String write(ServerClient servers, ServerRequest request) {
        try {
            return new String(servers.call(request).body(), UTF_8);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * Sends a write and returns its JSON response.
     *
     * @param route the route name, such as {@code "PUT /v1/acl/token"}
     * @param body the object to send as JSON
     */
    public JsonNode write(String route, String name, Object body) {
        ServerRequest request =
                ServerRequest.of(TestRoutes.named(route), credential, name).withBody(Json.write(body));
        return Json.tree(write(server, request).getBytes(UTF_8));
    }

    public Pending callAsync(ServerRequest request) {
        return new Pending(() -> server.call(request));
    }

    /**
     * Builds a query.
     *
     * @param name the name in the request path. For a route that takes a request body, the value is sent as the body
     *     instead.
     * @param params query parameters such as {@code "tag=a"} or {@code "recurse"}. The special parameter
     *     {@code "token=secret"} sets the caller's token.
     */
    public static ServerRequest query(String method, String name, long minIndex, Duration maxWait, String... params) {
        Map<String, List<String>> parsed = new TreeMap<>();
        for (String param : params) {
            String[] pair = param.split("=", 2);
            parsed.computeIfAbsent(pair[0], first -> new ArrayList<>()).add(pair.length == 1 ? "" : pair[1]);
        }
        List<String> token = parsed.remove("token");
        RpcRoute route = TestRoutes.named(method);
        ServerRequest request = route.has(RouteFlag.QUERY_BODY)
                ? ServerRequest.of(route, Credential.NONE, "", parsed).withBody(name.getBytes(UTF_8))
                : ServerRequest.of(route, Credential.NONE, name, parsed);
        request = request.waiting(minIndex, maxWait);
        return token == null ? request : request.withToken(token.getFirst());
    }

    public Pending startBlockingQuery(String method, String name, long minIndex, String... params) {
        return start(method, name, minIndex, Duration.ofMinutes(5), params);
    }

    /** Starts a query with this instance's credential, unless the parameters name a token. */
    private Pending start(String method, String name, long minIndex, Duration maxWait, String... params) {
        ServerRequest query = query(method, name, minIndex, maxWait, params);
        boolean namesToken = Arrays.stream(params).anyMatch(param -> param.startsWith("token="));
        return callAsync(namesToken ? query : query.with(credential));
    }

    public ApiResponse get(String method, String name, String... params) {
        return get(start(method, name, 0, Duration.ZERO, params));
    }

    public static ApiResponse get(Pending pending) {
        return pending.orTimeout(WAKEUP_SECONDS, TimeUnit.SECONDS).join();
    }

    public String text(String method, String name, String... params) {
        return new String(get(method, name, params).body(), UTF_8);
    }

    public long index(String method, String name, String... params) {
        return get(method, name, params).index();
    }

    /** Returns the value of {@code field} in each element of a list response. A slash selects a nested field. */
    public List<String> list(String method, String name, String field, String... params) {
        List<String> values = new ArrayList<>();
        Json.tree(get(method, name, params).body()).forEach(row -> {
            var node = row;
            for (String part : Arrays.asList(field.split("/"))) {
                node = node.path(part);
            }
            values.add(node.asString());
        });
        return values;
    }

    @Override
    public void close() {
        server.close();
    }
}
