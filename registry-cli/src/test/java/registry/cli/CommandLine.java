package registry.cli;

import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;

/** Runs commands in this JVM against a stub HTTP server that records requests. */
public final class CommandLine implements AutoCloseable {
    private final HttpServer server;
    private final Map<String, StubResponse> responses = new ConcurrentHashMap<>();
    private final List<String> requests = Collections.synchronizedList(new ArrayList<>());
    private final Map<String, String> environment = new HashMap<>();
    private final Map<String, String> headers = new ConcurrentHashMap<>();
    private final Set<InetSocketAddress> clients = ConcurrentHashMap.newKeySet();

    private final ByteArrayOutputStream out = new ByteArrayOutputStream();
    private final ByteArrayOutputStream err = new ByteArrayOutputStream();
    private boolean isOutTty;
    private boolean isErrTty;
    private volatile String awaitedError = "";

    private record StubResponse(int status, byte[] body) {}

    /** The exit code and output of a command. */
    public record Result(int code, String out, String err) {}

    public CommandLine() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/", this::respond);
        server.start();
        environment.put("CONSUL_HTTP_ADDR", address());
    }

    /** Returns the unparsed flags of a command. */
    public static Flags flags(String command) {
        return Main.COMMANDS.flags(command);
    }

    public String address() {
        return "127.0.0.1:" + server.getAddress().getPort();
    }

    /**
     * Sets the response that the stub server returns for a request.
     *
     * @param request the request in the form {@code METHOD path?query}
     */
    public CommandLine on(String request, int status, String body) {
        return on(request, status, body.getBytes(StandardCharsets.UTF_8));
    }

    CommandLine on(String request, int status, byte[] body) {
        responses.put(request, new StubResponse(status, body));
        return this;
    }

    /** Sets which of the output streams are terminals. */
    CommandLine tty(boolean isOutTty, boolean isErrTty) {
        this.isOutTty = isOutTty;
        this.isErrTty = isErrTty;
        return this;
    }

    /** Delays each response until the command has written the given text to standard error. */
    CommandLine respondAfterError(String text) {
        awaitedError = text;
        return this;
    }

    CommandLine variable(String name, String value) {
        environment.put(name, value);
        return this;
    }

    /**
     * Returns the recorded requests in the form {@code METHOD path?query}. If a request has a body, a space and the
     * body are appended.
     */
    public List<String> requests() {
        return List.copyOf(requests);
    }

    /** Returns the number of connections on which requests have arrived. */
    public int connections() {
        return clients.size();
    }

    /** Returns the value of a header in the last request, or "" if that request did not include the header. */
    String header(String name) {
        return headers.getOrDefault(name, "");
    }

    /** Returns the bytes that the last command wrote to standard output. */
    byte[] rawOutput() {
        return out.toByteArray();
    }

    private void respond(HttpExchange exchange) throws IOException {
        String request = exchange.getRequestMethod() + " " + exchange.getRequestURI();
        String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
        requests.add(body.isEmpty() ? request : request + " " + body);
        clients.add(exchange.getRemoteAddress());
        headers.clear();
        exchange.getRequestHeaders().forEach((name, values) -> headers.put(name, values.getFirst()));
        if (!awaitedError.isEmpty()) {
            await().until(() -> err.toString(StandardCharsets.UTF_8).contains(awaitedError));
        }
        StubResponse response = responses.getOrDefault(
                request, new StubResponse(404, ("unexpected " + request).getBytes(StandardCharsets.UTF_8)));
        byte[] bytes = response.body();
        exchange.getResponseHeaders().add("X-Consul-Index", "7");
        exchange.sendResponseHeaders(response.status(), bytes.length == 0 ? -1 : bytes.length);
        exchange.getResponseBody().write(bytes);
        exchange.close();
    }

    public Result run(String... args) {
        return runWith("", args);
    }

    public Result runWith(String input, String... args) {
        return runWith(new ByteArrayInputStream(input.getBytes(StandardCharsets.UTF_8)), args);
    }

    Result runWith(InputStream input, String... args) {
        return runWith(input, new PrintStream(out, true, StandardCharsets.UTF_8), args);
    }

    Result runWith(InputStream input, PrintStream output, String... args) {
        out.reset();
        err.reset();
        var terminal = new Terminal(
                input, output, new PrintStream(err, true, StandardCharsets.UTF_8), environment, isOutTty, isErrTty);
        int code = new Main(terminal, "consul").run(List.of(args));
        return new Result(code, out.toString(StandardCharsets.UTF_8), err.toString(StandardCharsets.UTF_8));
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
