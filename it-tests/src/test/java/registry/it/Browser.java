package registry.it;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.TextNode;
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
import registry.common.os.TextFiles;
import registry.testsupport.Prerequisites;

/** One tab of a headless Chromium, controlled through the DevTools protocol. */
public final class Browser implements AutoCloseable {
    private static final Path EXECUTABLE = Path.of("/usr/bin/chromium");

    /** An attacker's host name that resolves to the loopback address. */
    static final String REBOUND = "rebound.example";

    /**
     * A host name that resolves to the loopback address. The agent accepts it in requests from non-browser clients, but
     * rejects it in requests from browsers.
     */
    static final String REBOUND_PRIVATE = "rebound.internal";

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final ObjectMapper JSON = new ObjectMapper();

    /** The key codes of the supported special keys, by key name. */
    private static final Map<String, Integer> KEY_CODES = Map.of("Enter", 13, "Escape", 27, "Tab", 9);

    /**
     * A script that runs axe-core and returns a description of each accessibility violation. Preloading is disabled
     * because it fetches style sheets, which no enabled rule needs.
     */
    private static final String FIND_VIOLATIONS = """
            axe.run({preload: false, resultTypes: ['violations']}).then(result =>
                result.violations.flatMap(rule => rule.nodes.map(node => `${rule.help}: ${node.html}`)))
            """;

    private final Path profile;

    /** The browser's process, or null if this is an additional tab. */
    private final Process process;

    private final WebSocket socket;
    private final AtomicInteger lastCallId = new AtomicInteger();
    private final Map<Integer, CompletableFuture<JsonNode>> pendingCalls = new ConcurrentHashMap<>();

    /** Uncaught exceptions, native dialogs and violations of the content security policy. */
    private final List<String> errors = new CopyOnWriteArrayList<>();

    /** Skips the test if Chromium is not installed. In CI, a missing Chromium fails the test instead. */
    public static void assumeInstalled() {
        Prerequisites.requirePrograms(EXECUTABLE.toString());
    }

    /** Starts Chromium with an empty profile directory. */
    public Browser(Path profile) throws IOException, InterruptedException {
        this.profile = profile;
        // Chromium's sandbox does not work for root.
        boolean root = System.getProperty("user.name").equals("root");
        process = new ProcessBuilder(
                        EXECUTABLE.toString(),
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
                        "--user-data-dir=" + profile,
                        "about:blank")
                .redirectErrorStream(true)
                .redirectOutput(profile.resolve("log").toFile())
                .start();
        Path port = profile.resolve("DevToolsActivePort");
        await().until(() -> Files.exists(port) && Files.size(port) > 0);
        var http = HttpClient.newHttpClient();
        URI list = URI.create("http://127.0.0.1:" + Files.readAllLines(port).get(0) + "/json/list");
        // Chromium can open the DevTools port before it has created the first tab.
        String tabUrl = await().until(() -> findTabUrl(http, list), url -> !url.isEmpty());
        socket = connect(tabUrl);
        enableEvents();
    }

    private Browser(Path profile, String tabId) throws IOException {
        this.profile = profile;
        process = null;
        String port = Files.readAllLines(profile.resolve("DevToolsActivePort")).getFirst();
        socket = connect("ws://127.0.0.1:" + port + "/devtools/page/" + tabId);
        enableEvents();
    }

    /** Opens an empty tab in a new window, so that both tabs are visible. Closing the result closes only that tab. */
    public Browser newTab() throws IOException {
        JsonNode tab = call("Target.createTarget", Map.of("url", "about:blank", "newWindow", true));
        return new Browser(profile, tab.path("targetId").asText());
    }

    private WebSocket connect(String tabUrl) {
        return HttpClient.newHttpClient()
                .newWebSocketBuilder()
                .buildAsync(URI.create(tabUrl), new MessageListener())
                .join();
    }

    private void enableEvents() {
        for (String domain : List.of("Runtime", "Log", "Page")) {
            call(domain + ".enable", Map.of());
        }
    }

    /**
     * Returns the WebSocket URL of the first tab in the DevTools target list, or an empty string if there is no tab
     * yet.
     */
    private static String findTabUrl(HttpClient http, URI list) throws IOException, InterruptedException {
        String targets = http.send(HttpRequest.newBuilder(list).build(), BodyHandlers.ofString())
                .body();
        for (JsonNode target : JSON.readTree(targets)) {
            if (target.path("type").asText().equals("page")) {
                return target.path("webSocketDebuggerUrl").asText();
            }
        }
        return "";
    }

    private final class MessageListener implements WebSocket.Listener {
        private final StringBuilder text = new StringBuilder();

        @Override
        public CompletionStage<?> onText(WebSocket socket, CharSequence part, boolean last) {
            text.append(part);
            if (last) {
                handleMessage(text.toString());
                text.setLength(0);
            }
            socket.request(1);
            return null;
        }
    }

    private void handleMessage(String message) {
        try {
            JsonNode tree = JSON.readTree(message);
            String event = tree.path("method").asText();
            if (tree.has("id")) {
                pendingCalls.remove(tree.get("id").asInt()).complete(tree);
            } else if (event.equals("Runtime.exceptionThrown")
                    || event.equals("Page.javascriptDialogOpening")
                    || tree.at("/params/entry/source").asText().equals("security")) {
                errors.add(message);
            }
        } catch (IOException e) {
            errors.add(e.toString());
        }
    }

    private JsonNode call(String method, Map<String, ?> params) {
        int id = lastCallId.incrementAndGet();
        var response = new CompletableFuture<JsonNode>();
        pendingCalls.put(id, response);
        try {
            socket.sendText(JSON.writeValueAsString(Map.of("id", id, "method", method, "params", params)), true)
                    .join();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
        JsonNode tree = response.orTimeout(TIMEOUT.toSeconds(), SECONDS).join();
        assertThat(tree.has("error")).as("%s: %s", method, tree).isFalse();
        return tree.get("result");
    }

    public void open(String url) {
        call("Page.navigate", Map.of("url", url));
    }

    /**
     * Evaluates a JavaScript expression in the page and returns its value. If the value is a promise, waits for it and
     * returns its result.
     */
    public JsonNode value(String expression) {
        return call(
                        "Runtime.evaluate",
                        Map.of(
                                "expression",
                                expression,
                                "returnByValue",
                                true,
                                "userGesture",
                                true,
                                "awaitPromise",
                                true))
                .at("/result/value");
    }

    /** Waits until a JavaScript expression evaluates to true in the page. */
    public void awaitTrue(String expression) {
        try {
            await(expression)
                    .pollInterval(Duration.ofMillis(20))
                    .until(() -> value(expression).asBoolean());
        } catch (ConditionTimeoutException e) {
            throw new AssertionError("not true: %s%n%s".formatted(expression, value("document.body.innerText")), e);
        }
    }

    /** Waits until an element that matches the selector contains the text. */
    public void awaitText(String selector, String text) {
        awaitTrue(find(selector, text) + " !== undefined");
    }

    /**
     * Waits until the elements that match the selector have exactly the expected texts, in order. Whitespace in the
     * elements' texts is collapsed before the comparison.
     */
    public void awaitTexts(String selector, String... expected) {
        await().pollInterval(Duration.ofMillis(20))
                .untilAsserted(() -> assertThat(texts(selector)).containsExactly(expected));
    }

    /** Returns the visible text of each matching element, with whitespace collapsed. */
    public List<String> texts(String selector) {
        return value(all(selector) + ".map(each => each.innerText)")
                .valueStream()
                .map(text -> text.asText().replaceAll("\\s+", " ").strip())
                .toList();
    }

    /** Waits for an element that matches the selector and contains the text, and clicks it. */
    public void click(String selector, String text) {
        awaitTrue("(element => element && !element.disabled && (element.click(), true))(%s)"
                .formatted(find(selector, text)));
    }

    /** Waits for a form field and replaces its content by typing. */
    public void fill(String selector, String text) {
        awaitTrue("(field => field && (field.focus(), field.select(), true))(%s[0])".formatted(all(selector)));
        type(text);
    }

    /** Pastes the clipboard into the focused element. */
    public void paste() {
        call("Input.dispatchKeyEvent", Map.of("type", "keyDown", "commands", List.of("paste")));
    }

    /** Returns the errors that the page has raised since the last call. */
    public List<String> takeErrors() {
        List<String> raised = List.copyOf(errors);
        errors.clear();
        return raised;
    }

    /** Fails if the page has raised an error since the last call. */
    public void assertNoErrors() {
        assertThat(takeErrors()).isEmpty();
    }

    /**
     * Fails if axe-core finds an accessibility violation on the current page. Checks the light and the dark color
     * scheme, each at the width of a desktop and of a phone.
     */
    public void assertAccessible() {
        if (!value("'axe' in window").asBoolean()) {
            value(TextFiles.resource(Browser.class, "/axe.min.js"));
        }
        for (String scheme : List.of("light", "dark")) {
            var feature = Map.of("name", "prefers-color-scheme", "value", scheme);
            call("Emulation.setEmulatedMedia", Map.of("features", List.of(feature)));
            for (int width : List.of(1360, 390)) {
                setWidth(width);
                assertThat(value(FIND_VIOLATIONS).toString())
                        .as("violations on %s (%s, %d px)", value("location.hash"), scheme, width)
                        .isEqualTo("[]");
            }
        }
        call("Emulation.setEmulatedMedia", Map.of("features", List.of()));
        call("Emulation.clearDeviceMetricsOverride", Map.of());
    }

    /** Fails if the navigation is clipped or the page scrolls sideways at any common width. */
    public void assertNothingIsClipped() {
        for (int width : List.of(360, 390, 768, 1181, 1280)) {
            setWidth(width);
            String clipped = all("html, header, header .tabs")
                    + ".filter(each => each.scrollWidth > each.clientWidth).map(each => each.tagName)";
            assertThat(value(clipped).toString()).as("clipped at %d px", width).isEqualTo("[]");
        }
        call("Emulation.clearDeviceMetricsOverride", Map.of());
    }

    /** Returns the result of a JavaScript expression in a window that is {@code width} pixels wide. */
    public JsonNode valueAtWidth(int width, String expression) {
        setWidth(width);
        JsonNode result = value(expression);
        call("Emulation.clearDeviceMetricsOverride", Map.of());
        return result;
    }

    private void setWidth(int width) {
        call(
                "Emulation.setDeviceMetricsOverride",
                Map.of("width", width, "height", 800, "deviceScaleFactor", 1, "mobile", false));
    }

    private static String all(String selector) {
        return "[...document.querySelectorAll(%s)]".formatted(new TextNode(selector));
    }

    private static String find(String selector, String text) {
        return "%s.find(each => each.innerText.includes(%s))".formatted(all(selector), new TextNode(text));
    }

    /** Presses keys in order. A key is a character or a name such as Enter. */
    public void press(String... keys) {
        for (String key : keys) {
            int code = KEY_CODES.getOrDefault(key, 0);
            String text = key.equals("Enter") ? "\r" : code == 0 ? key : "";
            call(
                    "Input.dispatchKeyEvent",
                    Map.of("type", "keyDown", "key", key, "text", text, "windowsVirtualKeyCode", code));
            call("Input.dispatchKeyEvent", Map.of("type", "keyUp", "key", key, "windowsVirtualKeyCode", code));
        }
    }

    /** Types text into the focused element. */
    public void type(String text) {
        call("Input.insertText", Map.of("text", text));
    }

    /** Presses Tab until an element that matches the selector has the focus. */
    public void tabTo(String selector) {
        for (int presses = 0; presses < 100; presses++) {
            press("Tab");
            if (value("document.activeElement.matches(" + new TextNode(selector) + ")")
                    .asBoolean()) {
                return;
            }
        }
        throw new AssertionError("the Tab key does not reach " + selector);
    }

    @Override
    public void close() throws InterruptedException, IOException {
        if (process == null) {
            call("Page.close", Map.of());
            socket.abort();
            return;
        }
        socket.abort();
        process.destroy();
        if (!process.waitFor(TIMEOUT.toSeconds(), SECONDS)) {
            process.destroyForcibly().waitFor();
        }
        // Delete this symbolic link, which Chromium creates. It points outside the temporary
        // directory, so JUnit would log a warning during cleanup.
        Files.deleteIfExists(profile.resolve("SingletonSocket"));
    }
}
