package registry.it;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.WebSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.awaitility.core.ConditionTimeoutException;

/** One page of a headless Chromium, driven over the DevTools protocol. */
final class Browser implements AutoCloseable {
    static final Path PROGRAM = Path.of("/usr/bin/chromium");

    /** A name of somebody else's domain that leads to this machine. */
    static final String REBOUND = "rebound.example";

    /**
     * A name that leads to this machine and that the agent accepts from programs, but not from
     * browsers.
     */
    static final String REBOUND_PRIVATE = "rebound.internal";

    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final ObjectMapper JSON = new ObjectMapper();

    /** What a browser does not say with a text: its key codes. */
    private static final Map<String, Integer> KEYS = Map.of("Enter", 13, "Escape", 27, "Tab", 9);

    private final Path folder;
    private final Process process;
    private final WebSocket socket;
    private final AtomicInteger calls = new AtomicInteger();
    private final Map<Integer, CompletableFuture<JsonNode>> waiting = new ConcurrentHashMap<>();

    /** Exceptions of scripts, dialogs, and what the content policy has refused. */
    final List<String> faults = new CopyOnWriteArrayList<>();

    /**
     * @param folder for its profile, empty
     */
    Browser(Path folder) throws IOException, InterruptedException {
        this.folder = folder;
        // Chromium refuses to start as root with its sandbox.
        boolean root = System.getProperty("user.name").equals("root");
        process =
                new ProcessBuilder(
                                PROGRAM.toString(),
                                "--headless=new",
                                root ? "--no-sandbox" : "--no-default-browser-check",
                                "--disable-gpu",
                                "--disable-quic",
                                "--disable-sync",
                                "--disable-background-networking",
                                "--disable-component-update",
                                "--no-first-run",
                                "--disable-dev-shm-usage",
                                "--host-resolver-rules=MAP rebound.* 127.0.0.1",
                                "--remote-debugging-port=0",
                                "--user-data-dir=" + folder,
                                "about:blank")
                        .redirectErrorStream(true)
                        .redirectOutput(folder.resolve("log").toFile())
                        .start();
        Path port = folder.resolve("DevToolsActivePort");
        await().atMost(PATIENCE).until(() -> Files.exists(port) && Files.size(port) > 0);
        var http = HttpClient.newHttpClient();
        URI list = URI.create("http://127.0.0.1:" + Files.readAllLines(port).get(0) + "/json/list");
        String pages =
                http.send(HttpRequest.newBuilder(list).build(), BodyHandlers.ofString()).body();
        socket =
                http.newWebSocketBuilder()
                        .buildAsync(
                                URI.create(
                                        JSON.readTree(pages)
                                                .at("/0/webSocketDebuggerUrl")
                                                .asText()),
                                new Messages())
                        .join();
        for (String domain : List.of("Runtime", "Log", "Page")) {
            call(domain + ".enable", Map.of());
        }
    }

    private final class Messages implements WebSocket.Listener {
        private final StringBuilder text = new StringBuilder();

        @Override
        public CompletionStage<?> onText(WebSocket socket, CharSequence part, boolean last) {
            text.append(part);
            if (last) {
                received(text.toString());
                text.setLength(0);
            }
            socket.request(1);
            return null;
        }
    }

    private void received(String message) {
        try {
            JsonNode tree = JSON.readTree(message);
            String event = tree.path("method").asText();
            if (tree.has("id")) {
                waiting.remove(tree.get("id").asInt()).complete(tree);
            } else if (event.equals("Runtime.exceptionThrown")
                    || event.equals("Page.javascriptDialogOpening")
                    || tree.at("/params/entry/source").asText().equals("security")) {
                faults.add(message);
            }
        } catch (IOException e) {
            faults.add(e.toString());
        }
    }

    private JsonNode call(String method, Map<String, ?> params) {
        int id = calls.incrementAndGet();
        var answer = new CompletableFuture<JsonNode>();
        waiting.put(id, answer);
        try {
            socket.sendText(
                            JSON.writeValueAsString(
                                    Map.of("id", id, "method", method, "params", params)),
                            true)
                    .join();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
        JsonNode tree = answer.orTimeout(PATIENCE.toSeconds(), SECONDS).join();
        assertThat(tree.has("error")).as("%s: %s", method, tree).isFalse();
        return tree.get("result");
    }

    void open(String address) {
        call("Page.navigate", Map.of("url", address));
    }

    /** The value of an expression in the page. */
    JsonNode value(String expression) {
        return call("Runtime.evaluate", Map.of("expression", expression, "returnByValue", true))
                .at("/result/value");
    }

    /** Waits until an expression in the page is true. */
    void awaitTrue(String expression) {
        try {
            await(expression)
                    .atMost(PATIENCE)
                    .pollInterval(Duration.ofMillis(20))
                    .until(() -> value(expression).asBoolean());
        } catch (ConditionTimeoutException e) {
            throw new AssertionError(
                    "not true: %s%n%s".formatted(expression, value("document.body.innerText")), e);
        }
    }

    /** Waits until the page shows a text; where {@code selector} says, or anywhere. */
    void awaitText(String selector, String text) throws IOException {
        awaitTrue(
                "[...document.querySelectorAll('%s')].some(each => each.innerText.includes(%s))"
                        .formatted(selector, JSON.writeValueAsString(text)));
    }

    /** Presses keys one after the other: characters, or names such as Enter. */
    void press(String... keys) {
        for (String key : keys) {
            int code = KEYS.getOrDefault(key, 0);
            String text = key.equals("Enter") ? "\r" : code == 0 ? key : "";
            call(
                    "Input.dispatchKeyEvent",
                    Map.of(
                            "type",
                            "keyDown",
                            "key",
                            key,
                            "text",
                            text,
                            "windowsVirtualKeyCode",
                            code));
            call(
                    "Input.dispatchKeyEvent",
                    Map.of("type", "keyUp", "key", key, "windowsVirtualKeyCode", code));
        }
    }

    /** Types a text into what has the focus. */
    void type(String text) {
        call("Input.insertText", Map.of("text", text));
    }

    /** Presses Tab until an element that the selector names has the focus. */
    void tabTo(String selector) {
        for (int presses = 0; presses < 100; presses++) {
            press("Tab");
            if (value("document.activeElement.matches('" + selector + "')").asBoolean()) {
                return;
            }
        }
        throw new AssertionError("the Tab key does not reach " + selector);
    }

    @Override
    public void close() throws InterruptedException, IOException {
        socket.abort();
        process.destroy();
        if (!process.waitFor(PATIENCE.toSeconds(), SECONDS)) {
            process.destroyForcibly().waitFor();
        }
        // It leads out of the folder, which JUnit would warn about.
        Files.deleteIfExists(folder.resolve("SingletonSocket"));
    }
}
