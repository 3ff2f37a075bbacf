package registry.cli.testcluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.security.MessageDigest;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.ReentrantLock;
import registry.api.json.Json;
import registry.common.os.ListenException;

/**
 * The HTTP server of the control API, which {@code test-cluster.yaml} describes. Commands that change the cluster run
 * one at a time. Queries do not wait for them.
 */
final class ControlApi {
    private static final String PREFIX = "/v1/";
    private static final String LOGS_PREFIX = PREFIX + "logs/";
    private static final int MAX_BODY_BYTES = 64 << 10;

    private interface Action {
        void run(ControlRequest request) throws IOException, InterruptedException;
    }

    private record Command(Set<String> fields, Action action) {}

    private final LocalCluster cluster;
    private final byte[] authorization;
    private final Map<String, Command> commands = new TreeMap<>();
    private final ReentrantLock changeLock = new ReentrantLock(true);

    ControlApi(LocalCluster cluster, String secret) {
        this.cluster = cluster;
        authorization = ("Bearer " + secret).getBytes(UTF_8);
        add("kill", r -> cluster.kill(r.agents(), r.deadline()), "agents");
        add("stop", r -> cluster.stop(r.agents(), r.deadline()), "agents");
        add("start", r -> cluster.start(r.agents(), r.deadline()), "agents");
        add("freeze", r -> cluster.freeze(r.agents()), "agents");
        add("thaw", r -> cluster.thaw(r.agents(), r.deadline()), "agents");
        add("isolate", r -> cluster.isolate(r.agents()), "agents");
        add("partition", r -> cluster.partition(r.groups()), "groups");
        add("heal", r -> cluster.heal(r.deadline()));
        add("wipe", r -> cluster.wipe(r.agents(), r.deadline()), "agents");
        add("wipe-servers", r -> cluster.wipeServers(r.deadline()));
        add("fail", r -> cluster.fail(r.agents(), r.deadline()), "agents");
        add("expire-session", r -> cluster.expireSession(r.text("id"), r.deadline()), "id");
        add("transfer-leader", r -> cluster.transferLeader(r.optionalAgent("to"), r.deadline()), "to");
        add("reset", r -> cluster.reset(r.deadline()));
    }

    private void add(String name, Action action, String... fields) {
        commands.put(name, new Command(Set.of(fields), action));
    }

    /** Starts serving requests. The server runs until the process exits. */
    void listen(InetSocketAddress address) throws IOException {
        // Without this setting, each response is delayed by 40 ms.
        System.setProperty("sun.net.httpserver.nodelay", "true");
        HttpServer server = HttpServer.create();
        try {
            server.bind(address, 0);
        } catch (IOException e) {
            throw new ListenException("-port", "tcp", address.getHostString(), address.getPort(), e);
        }
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/", this::handle);
        server.start();
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            int status = 200;
            Object response;
            try {
                response = route(exchange);
            } catch (ControlException e) {
                status = e.status();
                response = Map.of("error", e.text());
            } catch (IOException | InterruptedException | RuntimeException e) {
                status = ControlException.FAILED;
                response = Map.of("error", e.toString());
            }
            byte[] body = Json.write(response);
            exchange.getResponseHeaders().set("Content-Type", "application/json");
            // A client cannot safely retry a command if an idle connection was closed meanwhile.
            exchange.getResponseHeaders().set("Connection", "close");
            exchange.sendResponseHeaders(status, body.length);
            exchange.getResponseBody().write(body);
        }
    }

    private Object route(HttpExchange exchange) throws IOException, InterruptedException {
        authenticate(exchange);
        String method = exchange.getRequestMethod();
        String path = exchange.getRequestURI().getPath();
        String name = path.startsWith(PREFIX) ? path.substring(PREFIX.length()) : "";
        if (method.equals("GET") && name.equals("cluster")) {
            return cluster.description();
        }
        if (method.equals("GET") && path.startsWith(LOGS_PREFIX)) {
            return Map.of(
                    "log",
                    cluster.agent(path.substring(LOGS_PREFIX.length()))
                            .process()
                            .log());
        }
        if (method.equals("POST") && name.equals("await-leader")) {
            Deadline deadline = read(exchange, Set.of()).deadline();
            return cluster.description(cluster.awaitLeader(deadline).name());
        }
        Command command = commands.get(name);
        if (command == null || !method.equals("POST")) {
            throw new ControlException(
                    ControlException.NOT_FOUND,
                    ("unknown route %s %s: expected GET /v1/cluster, GET /v1/logs/AGENT, or POST "
                                    + "/v1/COMMAND with one of the commands await-leader, %s")
                            .formatted(method, path, String.join(", ", commands.keySet())));
        }
        ControlRequest request = read(exchange, command.fields());
        changeLock.lockInterruptibly();
        try {
            command.action().run(request);
            return cluster.description();
        } finally {
            changeLock.unlock();
        }
    }

    private void authenticate(HttpExchange exchange) {
        String header = Objects.requireNonNullElse(exchange.getRequestHeaders().getFirst("Authorization"), "");
        if (!MessageDigest.isEqual(authorization, header.getBytes(UTF_8))) {
            exchange.getResponseHeaders().set("WWW-Authenticate", "Bearer");
            throw new ControlException(
                    ControlException.UNAUTHORIZED,
                    "the secret is missing or wrong: send the secret from the startup line as "
                            + "\"Authorization: Bearer SECRET\"");
        }
    }

    private ControlRequest read(HttpExchange exchange, Set<String> fields) throws IOException {
        byte[] body = exchange.getRequestBody().readNBytes(MAX_BODY_BYTES + 1);
        if (body.length > MAX_BODY_BYTES) {
            throw new ControlException(
                    ControlException.INVALID, "the request body exceeds " + MAX_BODY_BYTES + " bytes");
        }
        return new ControlRequest(cluster, body, fields);
    }
}
