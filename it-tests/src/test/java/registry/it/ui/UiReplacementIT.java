package registry.it.ui;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import tools.jackson.databind.node.StringNode;

/** Tests that a text from another editor does not replace another client's change unnoticed. */
final class UiReplacementIT {
    private static final String OPENED = "# opened\n";
    private static final String THEIRS = "# theirs\n";
    private static final String MINE = "# mine\n";

    /** A script that returns whether both choices and the first character of the marked word are in view. */
    private static final String IS_CONFLICT_IN_VIEW = """
            (() => {
                const text = document.querySelector('[role=alert] mark').firstChild;
                const word = new Range();
                word.setStart(text, text.data.indexOf('theirs'));
                word.setEnd(text, word.startOffset + 1);
                const buttons = [...document.querySelectorAll('[role=alert] button')];
                return [[word, text.parentNode], ...buttons.map(button => [button, button])].every(([part, element]) => {
                    const {x, y, width, height} = part.getBoundingClientRect();
                    return document.elementFromPoint(x + width / 2, y + height / 2) === element;
                });
            })()
            """;

    @AutoClose
    private static AgentProcess agent;

    @AutoClose
    private static Browser browser;

    @TempDir
    private static Path profile;

    private static int objectCount;

    enum Editor {
        KEY,
        POLICY
    }

    enum Replacement {
        PASTE,
        PASTE_BEFORE_LAST_LINE_BREAK,
        DELETE_AND_PASTE,
        DELETE_AND_DROP,
        DROP_AND_DELETE,
        TYPE_AND_PASTE,
        EXTENSION
    }

    /** The key or policy that the page shows. */
    private record Edited(Editor editor, String path) {
        void write(String text) throws Exception {
            String policy = "{\"Name\": \"edited-%d\", \"Rules\": %s}".formatted(objectCount, new StringNode(text));
            agent.put(path, editor == Editor.KEY ? text : policy);
        }

        /** Writes as another client, and waits until the field shows the text. */
        void change(String text) throws Exception {
            write(text);
            awaitField("textarea", text);
        }

        void save(String expected) {
            browser.click("button", "Save");
            browser.awaitText("form", "Saved");
            await().untilAsserted(() -> assertThat(read()).isEqualTo(expected));
        }

        private String read() throws Exception {
            return editor == Editor.KEY
                    ? agent.get(path + "?raw").text()
                    : agent.getJson(path).path("Rules").asString();
        }
    }

    @BeforeAll
    static void start() throws Exception {
        Browser.assumeInstalled();
        agent = AgentProcess.agent()
                .with("ui_config", Map.of("enabled", true))
                .denyByDefault("initial_management", "root")
                .start();
        browser = new Browser(profile);
        browser.setWidth(1280);
        browser.open("http://" + agent.http() + "/ui/#/sign-in");
        browser.fill("[name=token]", "root");
        browser.press("Enter");
        browser.awaitText(".identity", "Initial Management Token");
    }

    @AfterEach
    void assertNoBrowserErrors() {
        browser.assertNoErrors();
    }

    @ParameterizedTest
    @CsvSource({
        "KEY, PASTE",
        "KEY, PASTE_BEFORE_LAST_LINE_BREAK",
        "KEY, DELETE_AND_PASTE",
        "KEY, DELETE_AND_DROP",
        "KEY, DROP_AND_DELETE",
        "KEY, TYPE_AND_PASTE",
        "KEY, EXTENSION",
        "POLICY, DELETE_AND_PASTE",
        "POLICY, TYPE_AND_PASTE"
    })
    void replacingChangedTextIsConflict(Editor editor, Replacement replacement) throws Exception {
        open(editor, OPENED).change(THEIRS);

        replace(replacement);

        awaitConflict();
        browser.click("button", "Discard my changes");
        awaitField("textarea", THEIRS);
    }

    @ParameterizedTest
    @EnumSource
    void conflictReturnsAfterDiscardingButNotAfterKeepingOrSaving(Editor editor) throws Exception {
        Edited edited = open(editor, OPENED);
        edited.change(THEIRS);
        pasteOverAll(OPENED);
        browser.click("button", "Discard my changes");
        awaitField("textarea", THEIRS);

        pasteOverAll(OPENED);
        awaitConflict();
        browser.click("button", "Keep my changes");
        pasteOverAll(MINE);
        edited.save(MINE);

        pasteOverAll(OPENED);
        edited.save(OPENED);
    }

    @ParameterizedTest
    @EnumSource
    void editingPartOfChangedTextIsNoConflict(Editor editor) throws Exception {
        Edited edited = open(editor, OPENED);
        edited.change(THEIRS);

        select(THEIRS.length(), THEIRS.length());
        browser.press("#", "x", "Backspace");
        browser.paste(" pasted");

        edited.save(THEIRS + "# pasted");
        pasteOverAll(MINE);
        edited.save(MINE);
    }

    @Test
    void typingBackToEarlierPasteIsNoConflict() throws Exception {
        Edited key = open(Editor.KEY, OPENED);
        pasteOverAll("10");
        key.save("10");
        key.change("100");

        select(3, 3);
        browser.press("Backspace");

        key.save("10");
    }

    @Test
    void pastingIntoDeletedKeyIsConflictUntilItIsOpenedAgain() throws Exception {
        Edited key = open(Editor.KEY, OPENED);
        agent.send("DELETE", key.path(), "");
        awaitField("textarea", "");
        pasteOverAll(MINE);
        browser.awaitText("[role=alert]", "deleted this key");
        browser.click("button", "Discard my changes");

        browser.click("header a", "Nodes");
        browser.awaitText("h1", "Nodes");
        browser.value("history.back()");
        awaitField("textarea", "");
        pasteOverAll(MINE);

        key.save(MINE);
    }

    @Test
    void replacingChangedDescriptionIsConflict() throws Exception {
        String id = agent.putJson("/v1/acl/role", "{\"Name\": \"described\", \"Description\": \"opened\"}")
                .path("ID")
                .asString();
        show("acls/roles/" + id);
        awaitField("[name=description]", "opened");
        agent.put("/v1/acl/role/" + id, "{\"Name\": \"described\", \"Description\": \"theirs\"}");
        awaitField("[name=description]", "theirs");

        browser.fill("[name=description]", "mine");

        browser.awaitText("[role=alert]", "Description: theirs");
        browser.click("button", "Discard my changes");
    }

    @ParameterizedTest
    @CsvSource({"KEY, true", "KEY, false", "POLICY, true"})
    void conflictInLongTextShowsItsFirstChangeWithoutScrolling(Editor editor, boolean hasLines) throws Exception {
        String text =
                IntStream.rangeClosed(1, 800).mapToObj("# line %d"::formatted).collect(joining(hasLines ? "\n" : " "));
        Edited edited = open(editor, text);
        select(2, 2);
        browser.type("mine ");

        edited.write(text.replace("line 401", "theirs").replace("line 701", "later"));

        awaitConflict();
        browser.awaitTrue(IS_CONFLICT_IN_VIEW);
        assertThat(browser.value("scrollY").asInt()).isZero();
        if (hasLines) {
            browser.awaitText("[role=alert]", "first change is in line 401");
        }
        browser.click("button", "Discard my changes");
    }

    private static void replace(Replacement replacement) {
        select(0, THEIRS.length());
        switch (replacement) {
            case PASTE -> browser.paste(MINE);
            case PASTE_BEFORE_LAST_LINE_BREAK -> {
                select(0, THEIRS.length() - 1);
                browser.paste(MINE.strip());
            }
            case DELETE_AND_PASTE -> {
                browser.press("Backspace");
                browser.paste(MINE);
            }
            case DELETE_AND_DROP -> {
                browser.press("Backspace");
                browser.drop(MINE);
            }
            case DROP_AND_DELETE -> {
                browser.drop(MINE);
                awaitField("textarea", MINE + THEIRS);
                select(MINE.length(), MINE.length() + THEIRS.length());
                browser.press("Backspace");
            }
            case TYPE_AND_PASTE -> {
                select(0, 0);
                browser.type("#");
                browser.awaitText(".actions", "Unsaved changes");
                pasteOverAll(MINE);
            }
            case EXTENSION -> browser.value("""
                    document.activeElement.value = %s;
                    document.activeElement.dispatchEvent(new Event('input', {bubbles: true}));
                    """.formatted(new StringNode(MINE)));
        }
        awaitField("textarea", MINE);
    }

    private static Edited open(Editor editor, String text) throws Exception {
        String name = "edited-" + ++objectCount;
        String id = editor == Editor.KEY
                ? name
                : agent.putJson("/v1/acl/policy", "{\"Name\": \"%s\"}".formatted(name))
                        .path("ID")
                        .asString();
        var edited = new Edited(editor, (editor == Editor.KEY ? "/v1/kv/" : "/v1/acl/policy/") + id);
        edited.write(text);
        show((editor == Editor.KEY ? "key/" : "acls/policies/") + id);
        browser.awaitText("h1", name);
        awaitField("textarea", text);
        return edited;
    }

    private static void show(String page) {
        browser.value("location.hash = '#/%s'".formatted(page));
    }

    private static void select(int start, int end) {
        browser.value("""
                (field => (field.setSelectionRange(%d, %d), field.focus({preventScroll: true})))(document.querySelector('textarea'))
                """.formatted(start, end));
    }

    private static void pasteOverAll(String text) {
        select(0, Integer.MAX_VALUE);
        browser.paste(text);
        awaitField("textarea", text);
    }

    private static void awaitField(String selector, String text) {
        browser.awaitTrue("document.querySelector('%s')?.value === %s".formatted(selector, new StringNode(text)));
    }

    private static void awaitConflict() {
        browser.awaitText("[role=alert] pre", "theirs");
        browser.awaitTexts("form button:disabled", "Save");
    }
}
