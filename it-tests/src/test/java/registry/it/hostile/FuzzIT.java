package registry.it.hostile;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.RawHttp;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Sends thousands of malformed requests to an agent. The agent must not hang, crash, lose data or leak memory, must
 * return only known 5xx errors, and must be able to restart afterward.
 */
final class FuzzIT {
    private static final Path CAPTURES = Path.of("conformance/captures").toAbsolutePath();
    private static final Path KNOWN_ERRORS_FILE =
            Path.of("src/test/resources/fuzz/refusals.txt").toAbsolutePath();
    private static final int THREADS = 6;
    private static final int RESPONSE_TIMEOUT_MILLIS = 60_000;
    private static final int SLOW_SENDERS = 40;
    private static final long MIB = 1024 * 1024;

    /** A pattern that matches a request line in which a percent sign is not followed by two hexadecimal digits. */
    private static final Pattern BAD_ESCAPE = Pattern.compile("[^\\r\\n]*%(?![0-9a-fA-F]{2})");

    private static final ObjectMapper JSON = new ObjectMapper();

    @Test
    void survivesAThousandBadInputs() throws Exception {
        fuzz(1_000, false);
    }

    @Tag("soak")
    @Test
    void survivesAHundredThousandBadInputs() throws Exception {
        fuzz(100_000, true);
    }

    /**
     * Runs the fuzz test with {@code count} inputs.
     *
     * @param awaitIdleTimeout whether to wait until the agent disconnects slow senders, which takes about 30 seconds
     */
    private static void fuzz(int count, boolean awaitIdleTimeout) throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        var validator = new ResponseValidator(knownErrors());
        try (AgentProcess agent =
                AgentProcess.agent().with("node_name", "keeper").start()) {
            List<Socket> slow = openSlowSenders(agent);
            writeBaselineData(agent);
            // Warm up with a fifth of the inputs, so that compiled code and permanent buffers do not count as a leak.
            send(agent, new FuzzInputs(random, CAPTURES), count / 5, validator);
            assertNoFailures(agent, validator, seed);
            deleteFuzzData(agent);
            long before = residentAfterCollection(agent);

            send(agent, new FuzzInputs(random, CAPTURES), count - count / 5, validator);
            assertNoFailures(agent, validator, seed);
            if (awaitIdleTimeout) {
                awaitDisconnected(slow);
            }
            for (Socket socket : slow) {
                socket.close();
            }
            deleteFuzzData(agent);
            System.out.printf(
                    "fuzz: %d inputs %s, 0 hangs, statuses %s, seed %d%n",
                    validator.sent.get(), validator.kinds, new TreeMap<>(validator.statuses), seed);
            long growth = residentAfterCollection(agent) - before;
            System.out.printf("fuzz: memory grew by %d MiB%n", growth / MIB);
            assertThat(growth).as("memory growth in bytes, seed %d", seed).isLessThan(64 * MIB);
            assertBaselineDataIntact(agent);

            agent.kill();
            agent.restart();
            assertBaselineDataIntact(agent);
        }
    }

    private static void assertNoFailures(AgentProcess agent, ResponseValidator validator, long seed) {
        assertThat(agent.isAlive())
                .as("agent is running, seed %d\n%s", seed, agent.logTail())
                .isTrue();
        assertThat(validator.failures)
                .as("failures among %d inputs, seed %d\n%s", validator.sent.get(), seed, agent.logTail())
                .isEmpty();
        assertThat(agent.log()).as("log, seed %d", seed).doesNotContain("request failed unexpectedly");
    }

    /** Writes the data that must survive the fuzzing. */
    private static void writeBaselineData(AgentProcess agent) throws Exception {
        for (int i = 0; i < 100; i++) {
            put(agent, "/v1/kv/keep/" + i, "value " + i);
            put(
                    agent,
                    "/v1/catalog/register",
                    "{'Node':'keep%d','Address':'10.0.0.%d','Service':{'ID':'keep%d','Service':'keep','Port':%d}}"
                            .formatted(i, i, i, 1_000 + i));
        }
        put(
                agent,
                "/v1/agent/service/register",
                "{'Name':'keep-local','Port':7,'Check':{'TTL':'24h','Status':'passing'}}");
    }

    private static void assertBaselineDataIntact(AgentProcess agent) throws Exception {
        assertThat(get(agent, "/v1/kv/keep/?keys")).as("keys").hasSize(100);
        for (int i = 0; i < 100; i += 9) {
            assertThat(agent.get("/v1/kv/keep/" + i + "?raw").text()).isEqualTo("value " + i);
        }
        assertThat(get(agent, "/v1/catalog/service/keep")).as("catalog").hasSize(100);
        // Read the service's own checks instead of using ?passing, which also considers node checks. A fuzz input may
        // have created a failing node check that cannot be deregistered, because its ID is not valid in a URL.
        JsonNode checks = get(agent, "/v1/health/checks/keep-local");
        assertThat(checks).as("checks of the local service").hasSize(1);
        assertThat(checks.get(0).get("Status").asString()).isEqualTo("passing");
    }

    /**
     * Deletes the keys, nodes, services and checks that the inputs created, so that their memory does not count as a
     * leak.
     */
    private static void deleteFuzzData(AgentProcess agent) throws Exception {
        for (JsonNode key : get(agent, "/v1/kv/?keys")) {
            if (!key.asString().startsWith("keep")) {
                agent.send("DELETE", "/v1/kv/" + escape(key.asString()), "");
            }
        }
        for (JsonNode node : get(agent, "/v1/catalog/nodes")) {
            if (!node.get("Node").asString().startsWith("keep")) {
                put(
                        agent,
                        "/v1/catalog/deregister",
                        JSON.writeValueAsString(Map.of("Node", node.get("Node").asString())));
            }
        }
        deregisterAll(agent, "/v1/agent/services", "/v1/agent/service/deregister/");
        deregisterAll(agent, "/v1/agent/checks", "/v1/agent/check/deregister/");
    }

    private static void deregisterAll(AgentProcess agent, String list, String deregister) throws Exception {
        for (String id : (Iterable<String>) () -> names(agent, list)) {
            if (!id.contains("keep")) {
                agent.send("PUT", deregister + escape(id), "");
            }
        }
    }

    private static java.util.Iterator<String> names(AgentProcess agent, String path) {
        try {
            return get(agent, path).propertyNames().iterator();
        } catch (Exception e) {
            throw new IllegalStateException(path, e);
        }
    }

    private static String escape(String segment) {
        return java.net.URLEncoder.encode(segment, UTF_8).replace("+", "%20");
    }

    private static void send(AgentProcess agent, FuzzInputs inputs, int count, ResponseValidator validator)
            throws InterruptedException {
        var remaining = new AtomicInteger(count);
        var threads = new ArrayList<Thread>();
        for (int i = 0; i < THREADS; i++) {
            threads.add(Thread.ofPlatform().start(() -> {
                var http = new RawHttp(agent.httpPort(), RESPONSE_TIMEOUT_MILLIS);
                while (remaining.getAndDecrement() > 0 && validator.failures.size() < 20) {
                    FuzzInputs.Input input;
                    synchronized (inputs) {
                        input = inputs.next();
                    }
                    validator.validate(input, http.send(input.bytes(), input.endOfInput()));
                }
            }));
        }
        for (Thread thread : threads) {
            thread.join();
        }
    }

    /** A validator that counts responses and records the unacceptable ones. */
    private static final class ResponseValidator {
        final Map<String, String> failures = new ConcurrentHashMap<>();
        final Map<String, Integer> kinds = new ConcurrentHashMap<>();
        final Map<Integer, Integer> statuses = new ConcurrentHashMap<>();
        final AtomicInteger sent = new AtomicInteger();
        private final List<Pattern> knownErrors;

        ResponseValidator(List<Pattern> knownErrors) {
            this.knownErrors = knownErrors;
        }

        void validate(FuzzInputs.Input input, RawHttp.Response response) {
            sent.incrementAndGet();
            kinds.merge(input.kind(), 1, Integer::sum);
            statuses.merge(response.status(), 1, Integer::sum);
            String failure = findFailure(input, response);
            if (failure != null) {
                // Keep one example of each failure.
                failures.putIfAbsent(failure, input.describe());
            }
        }

        private String findFailure(FuzzInputs.Input input, RawHttp.Response response) {
            int status = response.status();
            if (status == RawHttp.Response.HANG) {
                return "hangs";
            }
            if (status == RawHttp.Response.NONE) {
                return input.wellFormed() ? "connection closed without a response" : null;
            }
            String sent = new String(input.bytes(), UTF_8);
            boolean known = switch (status) {
                case 503 ->
                    sent.contains("/agent/health/service/")
                            || !response.header("Retry-After").isEmpty();
                case 500 ->
                    knownErrors.stream()
                                    .anyMatch(text ->
                                            text.matcher(response.body()).matches())
                            || (response.body().isEmpty()
                                    && BAD_ESCAPE.matcher(sent).lookingAt());
                default -> status < 500;
            };
            return known ? null : status + " \"" + response.body() + "\"";
        }
    }

    /**
     * Returns patterns for the errors that Consul returns with status 500. Some are derived from the recorded
     * responses, with wildcards for quoted strings and numbers. The rest come from {@code refusals.txt}, which cites a
     * source for each pattern.
     */
    private static List<Pattern> knownErrors() throws IOException {
        var patterns = new ArrayList<Pattern>();
        for (String line : Files.readAllLines(KNOWN_ERRORS_FILE)) {
            if (!line.isBlank() && !line.startsWith("//")) {
                patterns.add(Pattern.compile(line, Pattern.DOTALL));
            }
        }
        try (Stream<Path> files = Files.list(CAPTURES)) {
            for (Path file : files.toList()) {
                for (JsonNode step : JSON.readTree(file.toFile()).path("steps")) {
                    JsonNode response = step.path("response");
                    String text = response.path("text").asString();
                    if (response.path("status").asInt() == 500 && !text.isEmpty()) {
                        patterns.add(toWildcardPattern(text));
                    }
                }
            }
        }
        return patterns;
    }

    private static Pattern toWildcardPattern(String text) {
        String literal = Pattern.quote(text);
        return Pattern.compile(
                literal.replaceAll("\"[^\"]*\"", "\"\\\\E.*\\\\Q\"")
                        .replaceAll("'[^']*'", "'\\\\E.*\\\\Q'")
                        .replaceAll("\\d+", "\\\\E\\\\d+\\\\Q"),
                Pattern.DOTALL);
    }

    /** Opens connections that stall in the middle of the request headers or body. */
    private static List<Socket> openSlowSenders(AgentProcess agent) throws IOException {
        var sockets = new ArrayList<Socket>();
        for (int i = 0; i < SLOW_SENDERS; i++) {
            var socket = new Socket(InetAddress.getLoopbackAddress(), agent.httpPort());
            String partialRequest = switch (i % 4) {
                case 0 -> "PUT /v1/kv/fz/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nbeg";
                case 1 ->
                    "PUT /v1/agent/service/register HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n{\"Na";
                case 2 -> "GET /v1/catalog/nodes HTTP/1.1\r\nHost: loc";
                default ->
                    "PUT /v1/kv/fz/slow HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n10\r\nbeg";
            };
            socket.getOutputStream().write(partialRequest.getBytes(UTF_8));
            sockets.add(socket);
        }
        return sockets;
    }

    /** Waits until the agent has closed all of the connections because of its idle timeout. */
    private static void awaitDisconnected(List<Socket> slow) {
        await().atMost(45, SECONDS)
                .pollInterval(250, MILLISECONDS)
                .untilAsserted(() ->
                        assertThat(slow).as("slow senders still connected").noneMatch(FuzzIT::isConnected));
    }

    private static boolean isConnected(Socket socket) {
        try {
            socket.setSoTimeout(1);
            return socket.getInputStream().read(new byte[4_096]) >= 0;
        } catch (java.net.SocketTimeoutException quiet) {
            return true;
        } catch (IOException reset) {
            return false;
        }
    }

    /**
     * Forces garbage collection in the agent and returns its resident memory in bytes. G1 and malloc first release
     * their free memory, which would otherwise look like a leak or hide one. The agent must run on a JVM.
     */
    static long residentAfterCollection(AgentProcess agent) {
        jcmd(agent, "VM.set_flag MinHeapFreeRatio 0", "VM.set_flag MaxHeapFreeRatio 0");
        for (int i = 0; i < 3; i++) {
            jcmd(agent, "GC.run", "System.trim_native_heap");
        }
        long residentBytes = agent.stats().residentBytes();
        // Restore the JVM's defaults.
        jcmd(agent, "VM.set_flag MaxHeapFreeRatio 70", "VM.set_flag MinHeapFreeRatio 40");
        return residentBytes;
    }

    private static void jcmd(AgentProcess agent, String... commands) {
        String jcmd = System.getProperty("java.home") + "/bin/jcmd";
        var command = List.of(jcmd, Long.toString(agent.pid()), String.join("\n", commands));
        Launcher.Result result = Launcher.run(command, Map.of(), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }

    private static JsonNode get(AgentProcess agent, String path) throws IOException, InterruptedException {
        var response = agent.get(path);
        return response.status() == 404 ? JSON.createArrayNode() : JSON.readTree(response.body());
    }

    private static void put(AgentProcess agent, String path, String body) throws IOException, InterruptedException {
        agent.put(path, body.replace('\'', '"'));
    }
}
