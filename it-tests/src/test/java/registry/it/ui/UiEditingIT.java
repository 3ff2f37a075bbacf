package registry.it.ui;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayOutputStream;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;

/**
 * Tests that the web UI changes exactly what the user has confirmed, and keeps a draft, while other clients write and
 * requests hang or are cut off.
 */
final class UiEditingIT {
    private static final String TXN = "/v1/txn";

    @AutoClose
    private static AgentProcess agent;

    @AutoClose
    private static FaultyProxy proxy;

    @AutoClose
    private static Browser browser;

    @TempDir
    private static Path profile;

    private static int pageLoads;

    @BeforeAll
    static void start() throws Exception {
        Browser.assumeInstalled();
        agent = AgentProcess.agent()
                .with("ui_config", Map.of("enabled", true))
                .denyByDefault("initial_management", "root")
                .start();
        proxy = new FaultyProxy(agent.http());
        browser = new Browser(profile);
        open("#/sign-in");
        browser.fill("[name=token]", "root");
        browser.press("Enter");
        browser.awaitText(".identity", "Initial Management Token");
    }

    @AfterEach
    void repairProxyAndAssertNoBrowserErrors() {
        proxy.repair();
        browser.assertNoErrors();
    }

    @Test
    void editOfRandomValueChangesNoOtherByte() throws Exception {
        var random = new Random(1);
        List<String> fragments = List.of("a", "a", "\n", "\r\n", "\r\n", "\r", "\0", "\1", "\377", "\357\273\277");
        int edited = 0;
        int rounds = 24;
        open("#/kv");
        for (int round = 0; round < rounds; round++) {
            var value = new ByteArrayOutputStream();
            random.ints(3, 0, fragments.size())
                    .forEach(i -> value.writeBytes(fragments.get(i).getBytes(ISO_8859_1)));
            String key = "random-" + round;
            agent.put("/v1/kv/" + key, value.toByteArray());
            browser.value("location.hash = '#/key/%s'".formatted(key));
            browser.awaitText("h1", key);
            browser.awaitText(".field-hint", value.size() + " bytes");
            if (browser.texts("textarea").isEmpty()) {
                browser.awaitText(".form", "Read-only: ");
                continue;
            }
            browser.value("(field => (field.focus(), field.selectionStart = 99))(document.querySelector('textarea'))");
            browser.type("x");
            browser.click("button", "Save");
            awaitSaved();
            value.write('x');
            assertThat(agent.get("/v1/kv/" + key + "?raw").body()).isEqualTo(value.toByteArray());
            edited++;
        }
        assertThat(edited).isStrictlyBetween(0, rounds);
    }

    @Test
    void draftSurvivesEveryKindOfConcurrentWrite() throws Exception {
        open("#/key/contested");
        browser.fill("textarea", "mine");

        agent.put("/v1/kv/contested", "");
        browser.click("button", "Keep my changes");
        agent.put("/v1/kv/contested", new byte[] {(byte) 0xe9});
        browser.awaitText("[role=alert] pre", "0000  e9");
        browser.click("button", "Keep my changes");
        agent.send("DELETE", "/v1/kv/contested", "");
        browser.awaitText("[role=alert]", "deleted this key");
        browser.click("button", "Keep my changes");
        browser.click("button", "Save");

        awaitSaved();
        assertThat(valueOf("contested")).isEqualTo("mine");
    }

    @Test
    void pausedEditorSeesItsOwnWritesAndConflicts() throws Exception {
        open("#/key/paused");
        browser.awaitText(".field-hint", "does not exist");
        browser.click("footer button", "Pause updates");
        for (String value : List.of("first", "second")) {
            browser.fill("textarea", value);
            browser.click("button", "Save");
            awaitSaved();
        }

        agent.put("/v1/kv/paused", "theirs");
        browser.fill("textarea", "third");
        browser.click("button", "Save");
        browser.click("button", "Keep my changes");
        browser.awaitTexts("form [role=alert]");
        assertThat(valueOf("paused")).isEqualTo("theirs");
        browser.click("button", "Save");
        awaitSaved();
        browser.awaitTexts(".connection", "Paused");
    }

    @Test
    void deletesOnlyTheVersionThatTheDialogShowed() throws Exception {
        agent.put("/v1/kv/versioned", "old");
        open("#/key/versioned");
        browser.click("button", "Delete key");
        agent.put("/v1/kv/versioned", "newer");
        browser.awaitText(".field-hint", "5 bytes");

        browser.click("dialog button", "Delete key");

        browser.awaitText("dialog [role=alert]", "newer version");
        assertThat(valueOf("versioned")).isEqualTo("newer");
    }

    @Test
    void hangingSaveIsBusyAndKeepsLaterTyping() throws Exception {
        open("#/key/slow");
        browser.fill("textarea", "sent");
        proxy.hold(TXN);
        browser.click("button", "Save");
        browser.awaitText("form:has(.primary:disabled)", "Waiting for the agent");
        browser.fill("textarea", "typed later");

        proxy.repair();

        browser.awaitTexts("form .actions", "Save Unsaved changes");
        assertThat(valueOf("slow")).isEqualTo("sent");
        browser.click("button", "Save");
        awaitSaved();
        assertThat(valueOf("slow")).isEqualTo("typed later");
    }

    @Test
    void hangingDialogCanBeNeitherCanceledNorLeftAndTimesOut() throws Exception {
        agent.put("/v1/kv/stuck", "value");
        open("#/key/stuck");
        browser.click("button", "Delete key");
        browser.value("""
                const realTimeout = AbortSignal.timeout;
                AbortSignal.timeout = millis => {
                    const controller = new AbortController();
                    window.expire ??= millis > 10_000 ? () => controller.abort(new DOMException('', 'TimeoutError')) : null;
                    return AbortSignal.any([controller.signal, realTimeout.call(AbortSignal, millis)]);
                };
                """);
        proxy.hold(TXN);
        browser.click("dialog button", "Delete key");
        browser.awaitTexts("dialog button:disabled", "Cancel", "Delete key");
        browser.press("Escape", "Escape");
        browser.awaitText("dialog[open]", "Waiting for the agent");
        browser.value("location.hash = '#/nodes'");
        browser.awaitText("dialog", "The next page opens");

        browser.value("expire()");

        browser.awaitText("dialog [role=alert]", "did not respond in time. The change may still have been made");
        browser.awaitTrue("location.hash === '#/key/stuck'");
    }

    @Test
    void saveWithLostResponseLeavesNoErrorOnceItsValueArrives() throws Exception {
        open("#/key/cut");
        browser.fill("textarea", "sent");
        proxy.cut(TXN);
        browser.click("button", "Save");
        awaitSaved();

        browser.fill("textarea", "next");
        browser.awaitText(".actions", "Unsaved changes");
        assertThat(browser.texts("[role=alert]")).isEmpty();
        browser.fill("textarea", "sent");
        awaitSaved();
    }

    @Test
    void rollbackOfSaveWithLostResponseIsConflict() throws Exception {
        agent.put("/v1/kv/rolled-back", "old");
        open("#/key/rolled-back");
        browser.fill("textarea", "longer");
        proxy.hold(TXN);
        browser.click("button", "Save");
        browser.awaitText("form:has(.primary:disabled)", "Waiting for the agent");
        browser.fill("textarea", "typed later");
        proxy.cut(TXN);
        proxy.release();
        browser.awaitText(".field-hint", "6 bytes");

        agent.put("/v1/kv/rolled-back", "old");

        browser.awaitText("[role=alert]", "changed this key");
        browser.click("button", "Discard my changes");
        awaitSaved();
    }

    @Test
    void retryAfterLostResponseShowsTheFirstTokenAndGuardsItsSecret() throws Exception {
        open("#/acls/tokens/create");
        browser.fill("[name=description]", "only once");
        proxy.cut("/v1/acl/token");
        browser.click("button", "Create token");
        browser.awaitText("[role=alert]", "The connection to the agent failed");

        proxy.repair();
        browser.click("button", "Create token");
        browser.awaitText("h1", "Token created");

        assertThat(agent.getJson("/v1/acl/tokens"))
                .filteredOn(token -> token.path("Description").asText().equals("only once"))
                .map(token -> token.path("SecretID").asText())
                .isEqualTo(browser.texts(".secret code"));
        browser.value("location.hash = '#/nodes'");
        browser.click("dialog button", "Stay on this page");
        browser.click("button", "Done");
        browser.awaitText("h1", "Access control");
    }

    @Test
    void aclEditorFollowsOtherChangesAndKeepsDraftOfDeletedObject() throws Exception {
        String id = createPolicy("followed");
        open("#/acls/policies/" + id);
        browser.fill("[name=description]", "mine");

        agent.putJson("/v1/acl/policy/" + id, "{\"Name\": \"followed\", \"Rules\": \"# a\\r\\n# b\\n\"}");
        browser.awaitTrue("document.querySelector('[name=rules][readonly]')?.value.startsWith('# a')");
        agent.send("DELETE", "/v1/acl/policy/" + id, "");

        browser.awaitText("[role=alert]", "This policy was deleted");
        browser.awaitTrue("document.querySelector('[name=description]').value === 'mine'");
        browser.click("header a", "Nodes");
        browser.click("dialog button", "Discard changes");
    }

    @Test
    void savesRoleAfterOneOfItsPoliciesWasDeleted() throws Exception {
        String deleted = createPolicy("deleted");
        createPolicy("kept");
        open("#/acls/roles/create");
        browser.fill("[name=name]", "linked");
        browser.click(".option", "deleted");
        browser.click(".option", "kept");
        browser.click("footer button", "Pause updates");

        agent.send("DELETE", "/v1/acl/policy/" + deleted, "");
        browser.click("button", "Create role");

        await().untilAsserted(() -> assertThat(agent.getJson("/v1/acl/roles").findValuesAsText("Name"))
                .containsExactlyInAnyOrder("linked", "kept"));
        browser.awaitText("h1", "Access control");
    }

    private static String createPolicy(String name) throws Exception {
        return agent.putJson("/v1/acl/policy", "{\"Name\": \"%s\"}".formatted(name))
                .path("ID")
                .asText();
    }

    private static String valueOf(String key) throws Exception {
        return agent.get("/v1/kv/" + key + "?raw").text();
    }

    private static void awaitSaved() {
        browser.awaitTexts("form .actions", "Save");
    }

    private static void open(String fragment) {
        String query = "?load=" + ++pageLoads;
        browser.open(proxy.uiUrl() + query + fragment);
        browser.awaitTrue("location.search === '%s'".formatted(query));
    }
}
