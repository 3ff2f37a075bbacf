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
            browser.value("performance.clearResourceTimings()");
            browser.click("button", "Save");
            awaitSaved();
            // A save reads the key twice. The second read must not see the write below.
            browser.awaitTrue("""
                    performance.getEntriesByType('resource').filter(each => each.name.includes('/v1/kv/paused')).length >= 2
                    """);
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
        browser.awaitTexts("dialog button:disabled", "Delete key");
        assertThat(valueOf("versioned")).isEqualTo("newer");
    }

    @Test
    void destroyDialogFollowsLocksAndDeletesNoKeyThatItDidNotName() throws Exception {
        String session = createSession("{\"Behavior\": \"delete\"}");
        agent.put("/v1/kv/jobs/1?acquire=" + session, "");
        open("#/sessions?q=" + session);
        browser.click("button", "Destroy");
        browser.awaitTexts("dialog h2", "Destroy session");
        browser.awaitText("dialog", "holds jobs/1.");
        agent.put("/v1/kv/jobs/2?acquire=" + session, "");
        agent.put("/v1/kv/jobs/1?release=" + session, "");
        browser.awaitText("dialog", "holds jobs/2. Nobody");

        browser.click("footer button", "Pause updates");
        agent.put("/v1/kv/jobs/3?acquire=" + session, "");
        browser.click("dialog button", "Destroy");
        browser.awaitText("dialog [role=alert]", "it has also locked jobs/3");
        browser.awaitText("dialog", "holds jobs/2, jobs/3.");
        browser.click("dialog button", "Destroy");

        browser.awaitTexts("dialog");
        assertThat(agent.get("/v1/kv/jobs/?keys").text()).isEqualToIgnoringWhitespace("[\"jobs/1\"]");
    }

    @Test
    void prefixDialogNamesKeysAndLocksWithTheirSpaces() throws Exception {
        agent.put("/v1/kv/a%20%20b/free", "");
        agent.put("/v1/kv/a%20%20b/held?acquire=" + createSession("{}"), "");
        open("#/kv/a%20%20b/");

        browser.click("button", "Delete prefix");

        browser.awaitText("dialog", "2 keys: a  b/free, a  b/held. Sessions lose their locks on a  b/held.");
        browser.awaitText("dialog label", "Type a  b/ to confirm");
    }

    @Test
    void writeOfAnotherClientKeepsSelectionAndIsAnnounced() throws Exception {
        agent.put("/v1/kv/caret", "name=a\nport=80\nhost=a\n");
        open("#/key/caret");
        select("textarea", "80");

        agent.put("/v1/kv/caret", "name=other\nport=80\nhost=b\n");
        browser.awaitText(".notice", "This key was changed after you opened it");
        browser.type("443");
        browser.click("button", "Save");
        awaitSaved();
        assertThat(valueOf("caret")).isEqualTo("name=other\nport=443\nhost=b\n");
        assertThat(browser.texts(".notice")).isEmpty();

        browser.value("document.querySelector('textarea').select()");
        agent.put("/v1/kv/caret", valueOf("caret") + "appended");
        browser.awaitText(".notice", "This key was changed");
        browser.type("replaced");
        browser.click("button", "Keep my changes");
        browser.click("button", "Save");
        awaitSaved();
        assertThat(valueOf("caret")).isEqualTo("replaced");
    }

    @Test
    void writeOfAnotherClientKeepsSelectionInPolicy() throws Exception {
        String policy = "{\"Name\": \"caret\", \"Description\": \"%s\", \"Rules\": \"# a\\r\\n\"}";
        String path = "/v1/acl/policy/" + createPolicy("caret");
        agent.put(path, policy.formatted("for web"));
        open(path.replace("/v1/acl/policy", "#/acls/policies"));
        browser.awaitText(".field-hint", "CRLF line endings");
        select("[name=description]", "web");

        agent.put(path, policy.formatted("only for web"));
        browser.awaitTrue("document.activeElement.value.startsWith('only')");
        browser.type("api");

        saveAclObject();
        assertThat(agent.get(path).text()).contains("\"only for api\"");
    }

    @Test
    void suggestsNoCommandUntilConflictIsResolved() throws Exception {
        agent.put("/v1/kv/unresolved", "1\n2\n3");
        open("#/key/unresolved");
        browser.fill("textarea", "mine");
        browser.awaitText(".copyable", "unresolved mine");

        agent.put("/v1/kv/unresolved", "1\n2\ntheirs");
        browser.awaitText("[role=alert]", "first change is in line 3");
        assertThat(browser.texts(".copyable")).isEmpty();
        browser.click("button", "Keep my changes");
        browser.awaitText(".copyable", "unresolved mine");

        agent.put("/v1/kv/unresolved", "1\r\n2\r\ntheirs");
        browser.awaitText("[role=alert]", "only the line endings");
        browser.click("button", "Discard my changes");
        awaitSaved();
    }

    @Test
    void showsTheLineEndingsThatItSaves() throws Exception {
        agent.put("/v1/kv/windows", "old\r\n");
        for (var expected : Map.of("windows", "CRLF", "unix", "LF").entrySet()) {
            String saved = expected.getValue().equals("LF") ? "[a]\nb" : "[a]\r\nb";
            open("#/key/" + expected.getKey());
            browser.fill("textarea", "[a]\r\nb");
            browser.awaitText(".field-hint", "%d bytes after saving".formatted(saved.length()));
            assertThat(browser.texts(".field-hint").getFirst()).endsWith(" " + expected.getValue() + " line endings");

            browser.click("button", "Save");
            awaitSaved();
            assertThat(valueOf(expected.getKey())).isEqualTo(saved);
        }
    }

    @Test
    void rejectsNewKeyThatClientsCannotReadButEditsExistingOne() throws Exception {
        open("#/kv");
        for (String name : List.of("a//b", "../up", "no\u00a0break")) {
            browser.fill(".new-key input", name);
            awaitProblem(".new-key input", "Clients could not read this key");
        }
        browser.fill(".new-key input", " /");
        awaitProblem(".new-key input", "more than spaces and slashes");
        open("#/key/a%2F%2Fb");
        browser.awaitText("[role=alert]", "cannot be created");

        agent.put(TXN, "[{\"KV\": {\"Verb\": \"set\", \"Key\": \"a//b\"}}]");

        browser.fill("textarea", "edited");
        browser.click("button", "Save");
        awaitSaved();
        browser.awaitText(".field-hint", "6 bytes");
    }

    @Test
    void tokenShowsItsPoliciesFirstAndEnterSavesNothing() throws Exception {
        for (int number = 0; number < 11; number++) {
            createPolicy("zeta-" + number);
        }
        String id = agent.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"zeta-9\"}]}")
                .path("AccessorID")
                .asString();
        open("#/acls/tokens/" + id);
        browser.awaitText(".properties", "Policy zeta-9");
        browser.awaitText(".options .option:first-child", "zeta-9");
        browser.value("addEventListener('submit', () => window.isSubmitted = true)");

        browser.click(".option", "global-management");
        browser.fill("[aria-label='Filter policies']", "zeta-1");
        browser.press("Enter", "Tab", "Enter");

        browser.awaitTexts(".options .option:has([value^=zeta])", "zeta-9", "zeta-1", "zeta-10");
        assertThat(browser.value("window.isSubmitted === true").asBoolean()).isFalse();
        browser.tabTo("button.primary");
        browser.press("Enter");
        browser.awaitText(".properties", "Management");
        browser.awaitTexts("form [role=status]", "Saved");
    }

    @Test
    void tokenFormRejectsZeroLifetimeAndImpossibleDatacenters() {
        open("#/acls/tokens/create");
        browser.fill("[name=ttl]", "0s");
        awaitProblem("[name=ttl]", "from 1m to 24h");
        browser.click("button", "Add service identity");
        browser.fill("[name=datacenters]", "dc1;dc2");
        awaitProblem("[name=datacenters]", "is not a datacenter name");
        browser.click("button", "Add node identity");
        browser.fill("[name=datacenter]", "DC1");
        awaitProblem("[name=datacenter]", "is not a datacenter name");

        browser.click("a", "Cancel");
        browser.click("dialog button", "Discard changes");
        browser.awaitText("h1", "Access control");
    }

    @Test
    void policyKeepsStoredDatacenterAndWarnsAboutUnknownOne() throws Exception {
        String id = createPolicy("scoped");
        agent.put("/v1/acl/policy/" + id, "{\"Name\": \"scoped\", \"Datacenters\": [\"DC1\"]}");
        open("#/acls/policies/" + id);
        browser.fill("[name=datacenters]", "DC1, DC2");
        awaitProblem("[name=datacenters]", "DC2");

        browser.fill("[name=datacenters]", "DC1, dc1, dc9");

        browser.awaitText(".field-warning", "no datacenter named DC1, dc9.");
        saveAclObject();
        assertThat(agent.get("/v1/acl/policy/" + id).text()).contains("[\"DC1\",\"dc1\",\"dc9\"]");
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
                const realSetTimeout = setTimeout;
                window.setTimeout = (task, delay) => delay > 10_000 ? (window.expire = task, 0) : realSetTimeout(task, delay);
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
        browser.fill("[name=ttl]", "8h");
        browser.click("button", "Create token");
        browser.awaitText(".notice", "An earlier attempt had already created this token");
        browser.awaitText(".properties", "Never");

        assertThat(agent.getJson("/v1/acl/tokens"))
                .filteredOn(token -> token.path("Description").asString().equals("only once"))
                .map(token -> token.path("SecretID").asString())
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
    void savesRoleOnlyAfterItsDeletedPolicyIsCleared() throws Exception {
        String deleted = createPolicy("deleted");
        createPolicy("kept");
        open("#/acls/roles/create");
        browser.fill("[name=name]", "linked");
        browser.click(".option", "deleted");
        browser.click(".option", "kept");
        browser.click("footer button", "Pause updates");

        agent.send("DELETE", "/v1/acl/policy/" + deleted, "");
        browser.click("button", "Create role");
        browser.awaitText("[role=alert]", "has deleted the policy deleted");
        browser.click(".option", "Deleted.");
        browser.click("button", "Create role");

        await().untilAsserted(() -> assertThat(agent.getJson("/v1/acl/roles").findValuesAsString("Name"))
                .containsExactlyInAnyOrder("linked", "kept"));
        browser.awaitText("h1", "Access control");
    }

    private static String createPolicy(String name) throws Exception {
        return agent.putJson("/v1/acl/policy", "{\"Name\": \"%s\"}".formatted(name))
                .path("ID")
                .asString();
    }

    private static String createSession(String definition) throws Exception {
        return agent.putJson("/v1/session/create", definition).path("ID").asString();
    }

    /** Waits for a field that contains the word, and selects the word. */
    private static void select(String field, String word) {
        browser.awaitTrue("""
                ((field, word, start = field?.value.indexOf(word)) => start >= 0
                    && (field.focus(), field.setSelectionRange(start, start + word.length), true)
                )(document.querySelector('%s'), '%s')
                """.formatted(field, word));
    }

    /** Waits until a field prevents the submission of its form with the message. */
    private static void awaitProblem(String field, String message) {
        browser.awaitTrue("document.querySelector('%s').validationMessage.includes('%s')".formatted(field, message));
    }

    private static void saveAclObject() {
        browser.click("button", "Save");
        browser.awaitTexts("form [role=status]", "Saved");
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
