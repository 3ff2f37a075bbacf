package registry.it.ui;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import registry.it.fixture.Launcher;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/**
 * Runs the commands that the web UI, {@code status} and {@code why} suggest in a shell. Each must make the change that
 * its text describes, and no other change in either of two datacenters. The shell's default agent is in dc1.
 */
@RequiresPrograms("curl")
final class SuggestedCommandsIT {
    private static final String SHELL_SYNTAX = "-it's \"a\" $HOME `id` *;\\!";
    private static final String URL_SYNTAX = "@a%2Fb%?c#d&e+ [ü名]{1,2}";
    private static final String PATH_SYNTAX = "a//b/../c";

    /** Without its color code, this is the name "ab". A terminal shows it as "a?[mb". */
    private static final String UNPRINTABLE = "a\u001b[mb";

    private static final String FILE_CONTENT = "content of FILE";
    private static final String GOSSIP_KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final AgentPorts DC1_PORTS = AgentPorts.free();

    @AutoClose
    private static AgentProcess dc1;

    @AutoClose
    private static AgentProcess dc2;

    @AutoClose
    private static Browser browser;

    @TempDir
    private static Path workingDirectory;

    @TempDir
    private static Path profile;

    private static int pageLoads;

    @BeforeAll
    static void start() throws Exception {
        Browser.assumeInstalled();
        AgentPorts dc2Ports = AgentPorts.free();
        dc1 = server("dc1", DC1_PORTS, dc2Ports);
        dc2 = server("dc2", dc2Ports, DC1_PORTS);
        browser = new Browser(profile);
        Files.writeString(workingDirectory.resolve("FILE"), FILE_CONTENT);
        Files.writeString(workingDirectory.resolve("other"), "content of another file");
        // These are the keys that a wrong command would address.
        for (String key : List.of("a", "a/b", "a/c", "a/b/x", "ab", "ab/x", "a/x", "x")) {
            putKey(key);
        }
        await().until(() -> dc1.get("/v1/catalog/nodes?dc=dc2").isOk()
                && dc2.get("/v1/catalog/nodes?dc=dc1").isOk());
    }

    private static AgentProcess server(String datacenter, AgentPorts ports, AgentPorts other) {
        return AgentProcess.agent()
                .ports(ports)
                .with("datacenter", datacenter)
                .with("retry_join_wan", List.of("127.0.0.1:" + other.rpc()))
                .with("retry_interval_wan", "1s")
                .with("encrypt", GOSSIP_KEY)
                .with("ui_config", Map.of("enabled", true))
                .start();
    }

    @AfterEach
    void assertNoBrowserErrors() {
        browser.assertNoErrors();
    }

    static Stream<String> names() {
        return Stream.of(SHELL_SYNTAX, URL_SYNTAX, PATH_SYNTAX);
    }

    @ParameterizedTest
    @ValueSource(strings = {SHELL_SYNTAX, URL_SYNTAX, "A/.b.."})
    void writesAndDeletesKey(String key) throws Exception {
        putKey(key + "/x");
        putKey(key + "x");

        open(dc1, "#/key/" + encode(key));
        browser.fill("textarea", "x" + key);
        browser.awaitText(".actions", "Unsaved changes");
        assertChanges(shownCommand("form"), "+dc1 key " + key + "=x" + key);
        browser.awaitText(".field-hint", "byte");
        assertChanges(dialogCommand("Delete key"), "-dc1 key " + key + "=x" + key);

        open(dc1, "#/kv/" + encode(key + "/"));
        assertChanges(dialogCommand("Delete prefix"), "-dc1 key " + key + "/x=old");
    }

    @ParameterizedTest
    @ValueSource(strings = {"-", "@other", UNPRINTABLE})
    void takesValueFromFileIfAnArgumentCannotHoldIt(String value) throws Exception {
        String key = "value-" + value.hashCode();
        open(dc1, "#/key/" + key);
        browser.fill("textarea", value);
        browser.awaitText(".actions", "Unsaved changes");

        assertChanges(shownCommand("form"), "+dc1 key " + key + "=" + FILE_CONTENT);
        browser.click("button", "Discard my changes");
    }

    @ParameterizedTest
    @ValueSource(strings = {"/a", "a//b", "a/./b", "a/..", "..", UNPRINTABLE})
    void offersOnlyButtonsForKeyThatTheCliCannotAddress(String key) throws Exception {
        putKey(key);
        putKey(key + "/x");
        List<String> before = data();

        open(dc1, "#/key/" + encode(key));
        browser.click("button", "Delete key");
        browser.awaitText("dialog", "Permanently deletes");
        assertThat(browser.texts(".copyable")).isEmpty();
        browser.click("dialog button", "Delete key");
        awaitChanges(before, "-dc1 key " + key + "=old");

        before = data();
        open(dc1, "#/kv/" + encode(key + "/"));
        browser.click("button", "Delete prefix");
        browser.awaitText("dialog", "contains 1 key");
        assertThat(browser.texts(".copyable")).isEmpty();
        browser.fill("dialog input", key + "/");
        browser.click("dialog button", "Delete prefix");
        awaitChanges(before, "-dc1 key " + key + "/x=old");
    }

    @Test
    void showsNoCommandForTheFolderOfLeadingSlashes() throws Exception {
        putKey("/config/x");
        open(dc1, "#/kv/%2F");
        browser.click("button", "Delete prefix");
        browser.awaitText("dialog", "currently contains");

        assertThat(browser.texts(".copyable")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "a/"})
    void removesLeadingSlashesFromTypedName(String prefix) {
        open(dc1, "#/kv/" + encode(prefix));
        browser.fill(".new-key input", "//");
        assertThat(browser.value("document.querySelector('.new-key').checkValidity()")
                        .asBoolean())
                .isFalse();
        browser.type("config/x");
        browser.press("Enter");

        browser.awaitTrue("location.hash === '#/key/%s'".formatted(encode(prefix + "config/x")));
    }

    @Test
    void removesReportAndDestroysSession() throws Exception {
        String key = "registry-haproxy/" + SHELL_SYNTAX + "/" + URL_SYNTAX;
        String session = dc1.putJson("/v1/session/create", "{}").path("ID").asString();
        dc1.put("/v1/kv/" + encode(key) + "?acquire=" + session, "{}");
        dc1.put("/v1/kv/" + encode(key) + "?release=" + session, "{}");

        open(dc1, "#/haproxy");
        assertChanges(dialogCommand("Remove report"), "-dc1 key " + key + "={}");
        open(dc1, "#/sessions");
        assertChanges(dialogCommand("Destroy"), "-dc1 session " + session);
    }

    @ParameterizedTest
    @MethodSource("names")
    void enablesAndEndsMaintenance(String id) throws Exception {
        for (String each : List.of(id, id + "2")) {
            put(dc1, "/v1/agent/service/register", Map.of("Name", "web", "ID", each));
        }
        await().until(() -> data().containsAll(List.of("dc1 instance " + id, "dc1 instance " + id + "2")));
        String check = "dc1 check _service_maintenance:" + id + " critical " + id;

        open(dc1, "#/services/web/n1/" + encode(id));
        browser.click("button", "enable maintenance");
        browser.fill("dialog input", id);
        browser.awaitText("dialog code", "-reason");
        String enable = shownCommand("dialog");
        assertChanges(enable, "+" + check);
        browser.click("dialog button", "Close");
        assertChanges(dialogCommand("disable maintenance"), "-" + check);

        assertChanges(enable, "+" + check);
        assertChanges(printedCommand("maint", "why", "web"), "-" + check);
    }

    @ParameterizedTest
    @ValueSource(strings = {SHELL_SYNTAX, URL_SYNTAX, PATH_SYNTAX, ".."})
    void runsCheck(String id) throws Exception {
        try (var listener = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            String address = "127.0.0.1:" + listener.getLocalPort();
            put(dc1, "/v1/agent/check/register", Map.of("Name", id, "TCP", address, "Interval", "1h"));
            await().until(() -> data().contains("dc1 check " + id + " passing "));
        }
        open(dc1, "#/nodes/n1");
        browser.click("summary", id);

        assertChanges(dialogCommand("run check"), "-dc1 check " + id + " passing ", "+dc1 check " + id + " critical ");
        dc1.put("/v1/agent/check/deregister/" + encode(id), "");
        await().until(() -> !data().contains("dc1 check " + id + " critical "));
    }

    @ParameterizedTest
    @MethodSource("names")
    void removesExternalNodeAndDismissesItsProblem(String node) throws Exception {
        registerExternal(dc1, node);
        registerExternal(dc2, node);

        open(dc1, "#/nodes/" + encode(node));
        assertChanges(
                dialogCommand("Remove node"), "-dc1 node " + node, "-dc1 instance db", "+dc1 problem node:" + node);
        assertChanges(dialogCommand("Dismiss"), "-dc1 problem node:" + node);

        registerAndRemove(dc1, node);
        registerAndRemove(dc2, node);
        assertChanges(printedCommand("dismiss", "status", "-datacenter=dc2"), "-dc2 problem node:" + node);
        assertChanges(printedCommand("dismiss", "why", "-node=" + node), "-dc1 problem node:" + node);
    }

    @Test
    void dismissesProblemThroughTheAgentThatReportedIt() throws Exception {
        registerAndRemove(dc1, "gone");
        registerAndRemove(dc2, "gone");

        assertChanges(printedCommand("dismiss", "why", "-http-addr=" + dc2.http(), "db"), "-dc2 problem node:gone");
        dc1.put("/v1/health/dismiss/node:gone", "");
    }

    @Test
    void suggestsNoCommandThatTheDisplayWouldAlter() throws Exception {
        registerAndRemove(dc1, UNPRINTABLE);
        assertThat(dc1.cli("status").out()).contains("has left").doesNotContain("registry dismiss");
        List<String> before = data();

        open(dc1, "#/");
        browser.click("button", "Dismiss");
        browser.awaitText("dialog", "from the health summary");
        assertThat(browser.texts("dialog .copyable")).isEmpty();
        browser.click("dialog button", "Dismiss");

        awaitChanges(before, "-dc1 problem node:" + UNPRINTABLE);
    }

    /** An agent can only remove members of its own datacenter, where another node may have the same name. */
    @Test
    void removesFailedAgentOnlyInItsDatacenter() throws Exception {
        String node = SHELL_SYNTAX + URL_SYNTAX + PATH_SYNTAX;
        try (AgentProcess client = AgentProcess.agent()
                .with("server", false)
                .without("bootstrap_expect")
                .with("node_name", node)
                .with("encrypt", GOSSIP_KEY)
                .with("retry_join", List.of("127.0.0.1:" + DC1_PORTS.gossip()))
                .prepare()) {
            client.spawn();
            await().until(() -> data().contains("dc1 node " + node));
            client.kill();
        }

        open(dc2, "&dc=dc1#/");
        String remote = shownCommand(".problem .advice:last-of-type");
        assertThat(remote).startsWith("registry force-leave -http-addr='ADDRESS IN dc1' ");
        assertThat(printedCommand("force-leave", "status", "-http-addr=" + dc2.http(), "-datacenter=dc1"))
                .isEqualTo(remote);
        assertThat(runInShell(remote, dc1).err()).contains("expected HOST:PORT");

        open(dc1, "#/nodes/" + encode(node));
        String advice = shownCommand(".problem .advice:last-of-type");
        assertThat(printedCommand("force-leave", "status")).isEqualTo(advice);
        String prune = dialogCommand("Remove node");
        assertChanges(advice, "-dc1 node " + node);
        assertChanges(prune);
        await().until(() -> dc1.getJson("/v1/agent/members").size() == 1);
    }

    /** The name of a second object is the ID of the first. */
    @Test
    void deletesAclObjects() throws Exception {
        var acl = Map.of(
                "enabled",
                true,
                "default_policy",
                "allow",
                "tokens",
                Map.of("initial_management", "root", "default", "root"));
        try (AgentProcess agent = AgentProcess.agent()
                .with("acl", acl)
                .with("ui_config", Map.of("enabled", true))
                .start()) {
            for (String kind : List.of("token", "policy", "role")) {
                String plural = kind.equals("policy") ? "policies" : kind + "s";
                String field = kind.equals("token") ? "AccessorID" : "ID";
                String path = "/v1/acl/" + kind;
                String nameField = kind.equals("token") ? "Description" : "Name";
                String id = text(put(agent, path, Map.of(nameField, "-name")), field);
                put(agent, path, Map.of(nameField, id));
                List<JsonNode> others = agent.getJson("/v1/acl/" + plural)
                        .valueStream()
                        .filter(each -> !each.path(field).asString().equals(id))
                        .toList();

                open(agent, "#/acls/" + plural + "/" + id);
                assertThat(runInShell(dialogCommand("Delete " + kind), agent).err())
                        .isEmpty();

                assertThat(agent.getJson("/v1/acl/" + plural)).containsExactlyElementsOf(others);
            }
        }
    }

    private static void open(AgentProcess agent, String rest) {
        String query = "?load=" + ++pageLoads;
        browser.open("http://" + agent.http() + "/ui/" + query + rest);
        browser.awaitTrue("location.search.startsWith('%s')".formatted(query));
    }

    private static String dialogCommand(String button) {
        browser.click("main button", button);
        return shownCommand("dialog");
    }

    /** Returns the text that the copy button in an element would copy. */
    private static String shownCommand(String selector) {
        String text = "document.querySelector('%s .copyable code')?.textContent".formatted(selector);
        return await().until(() -> browser.value(text).asString(""), command -> !command.isEmpty());
    }

    /** Runs {@code registry ARGUMENTS}, and returns the first command of a kind that it suggests. */
    private static String printedCommand(String subcommand, String... arguments) {
        String output = dc1.cli(arguments).out();
        String start = "registry " + subcommand;
        assertThat(output).contains(start);
        return output.substring(output.indexOf(start)).lines().findFirst().orElseThrow();
    }

    private static Launcher.Result runInShell(String command, AgentProcess agent) {
        return Launcher.run(
                List.of("sh", "-c", "cd \"$0\" && " + command, workingDirectory.toString()),
                Map.of("PATH", Launcher.home() + "/bin:" + System.getenv("PATH"), "CONSUL_HTTP_ADDR", agent.http()),
                "standard input");
    }

    private static void assertChanges(String command, String... expected) throws Exception {
        List<String> before = data();
        Launcher.Result result = runInShell(command, dc1);
        assertThat(result.exit()).as("%s: %s", command, result.all()).isZero();
        awaitChanges(before, expected);
    }

    /** Each change is a line of {@link #data}, preceded by {@code +} if it was added or {@code -} if it was removed. */
    private static void awaitChanges(List<String> before, String... expected) {
        await().untilAsserted(() -> {
            List<String> after = data();
            assertThat(Stream.concat(
                            before.stream()
                                    .filter(each -> !after.contains(each))
                                    .map("-"::concat),
                            after.stream()
                                    .filter(each -> !before.contains(each))
                                    .map("+"::concat)))
                    .containsExactlyInAnyOrder(expected);
        });
    }

    /** Returns a line for everything in both datacenters that a command could change. */
    private static List<String> data() throws IOException, InterruptedException {
        List<String> lines = new ArrayList<>();
        for (var entry : new TreeMap<>(Map.of("dc1 ", dc1, "dc2 ", dc2)).entrySet()) {
            data(entry.getValue()).forEach(line -> lines.add(entry.getKey() + line));
        }
        return lines;
    }

    private static List<String> data(AgentProcess agent) throws IOException, InterruptedException {
        List<String> lines = new ArrayList<>();
        for (JsonNode pair : Json.tree(agent.get("/v1/kv/?recurse").body())) {
            String value =
                    new String(Base64.getDecoder().decode(pair.path("Value").asString("")), UTF_8);
            lines.add("key " + pair.path("Key").asString() + "=" + value);
        }
        agent.getJson("/v1/session/list").forEach(each -> lines.add("session " + text(each, "ID")));
        for (JsonNode node : agent.getJson("/v1/internal/ui/nodes")) {
            lines.add("node " + text(node, "Node"));
            node.path("Services").forEach(each -> lines.add("instance " + text(each, "ID")));
            node.path("Checks")
                    .valueStream()
                    .filter(each -> !text(each, "CheckID").equals("serfHealth"))
                    .forEach(each -> lines.add(String.join(
                            " ", "check", text(each, "CheckID"), text(each, "Status"), text(each, "Notes"))));
        }
        agent.getJson("/v1/health/summary")
                .path("Problems")
                .valueStream()
                .filter(each -> each.path("Dismissible").asBoolean())
                .forEach(each -> lines.add("problem " + text(each, "ID")));
        return lines;
    }

    private static String text(JsonNode object, String field) {
        return object.path(field).asString();
    }

    private static void registerExternal(AgentProcess agent, String node) throws Exception {
        put(
                agent,
                "/v1/catalog/register",
                Map.of("Node", node, "Address", "192.0.2.1", "Service", Map.of("Service", "db")));
    }

    /** Causes a problem that can be dismissed. */
    private static void registerAndRemove(AgentProcess agent, String node) throws Exception {
        registerExternal(agent, node);
        put(agent, "/v1/catalog/deregister", Map.of("Node", node));
    }

    private static void putKey(String key) throws Exception {
        for (AgentProcess agent : List.of(dc1, dc2)) {
            var operation = Map.of("Verb", "set", "Key", key, "Value", "old".getBytes(UTF_8));
            put(agent, "/v1/txn", List.of(Map.of("KV", operation)));
        }
    }

    private static JsonNode put(AgentProcess agent, String path, Object body) throws Exception {
        return agent.putJson(path, new String(Json.write(body), UTF_8));
    }

    private static String encode(String name) {
        return URLEncoder.encode(name, UTF_8).replace("+", "%20");
    }
}
