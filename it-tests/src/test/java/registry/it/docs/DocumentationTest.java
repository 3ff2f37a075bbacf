package registry.it.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks the links, examples and type names in the Markdown files, and the references to these files. */
final class DocumentationTest {
    /** A pattern for a type name at the start of inline code, such as {@code `State`} or {@code `State.table`}. */
    private static final Pattern TYPE_NAMED = Pattern.compile("`([A-Z][a-z]+[A-Za-z0-9]*)[`.]");

    /** Names that match {@link #TYPE_NAMED} but are not Java types of this project. */
    private static final Set<String> OTHER_NAMES = Set.of(
            "Behavior",
            "Comparator",
            "KnownLeader",
            "LastContact",
            "LockIndex",
            "LockSupport",
            "Map",
            "ModifyIndex",
            "OnlyPassing",
            "ParallelGC",
            "Semaphore",
            "Since",
            "Tier4InvocationThreshold");

    private static final Pattern QUALIFIED_TYPE = Pattern.compile("`((?:[a-z]+\\.)+[A-Z]\\w*)");
    private static final Pattern TYPE_DECLARATION = Pattern.compile("\\b(?:class|record|enum|interface) ([A-Z]\\w*)");
    private static final Pattern EXPLICIT_ANCHOR = Pattern.compile("<a id=\"([^\"]+)\"");
    private static final Pattern JAVA_BLOCK = Pattern.compile("(?ms)^```java\n(.*?)^```$");
    private static final String CODE_BLOCK = "(?ms)^ *```.*?^ *```$";

    private static final Pattern LINK =
            Pattern.compile("\\]\\((?!\\w+:|[./]+releases/latest)([^)#\\s]*)(?:#([^)\\s]*))?\\)");

    /** A page outside Markdown: {@code guides/tls.md#anchor}, or {@code "Heading" in docs/guides/tls.md}. */
    private static final Pattern CITATION =
            Pattern.compile("(?:\"(?<heading>[A-Z][^\"\\\\\\n]*)\\\\?\" in (?:\\{@code )?)?"
                    + "(?:docs/|(?=(?:getting-started|concepts|guides|reference|internals)/))"
                    + "(?<page>[a-z0-9/-]+\\.md)(?:#(?<anchor>[\\w-]+))?");

    private static final String LINE_CONTINUATION = "\\n *(?:\\*|//|#)? *";
    private static final String STRING_CONCATENATION = "\" \\+ \"";

    /**
     * The pages whose commands are run by a dedicated test: {@code TutorialsIT}, {@code ThreeHostTutorialIT},
     * {@code MigrationGuideIT} or {@code dev/test/packages-test.sh}.
     */
    private static final List<String> PAGES_WITH_OWN_TEST = List.of(
            "getting-started/quick-start.md",
            "getting-started/local-cluster.md",
            "getting-started/install.md",
            "getting-started/three-hosts.md",
            "getting-started/cluster.md",
            "guides/upgrade.md",
            "guides/migrate-from-consul.md",
            "guides/migrated-hosts.md",
            "guides/roll-back-to-consul.md");

    @ParameterizedTest
    @CsvSource({
        "testing.md, src/test/java/registry/it/cluster/ExampleIT.java, 1",
        "test-failure-handling.md, ../test-kit/src/test/java/example, 9"
    })
    void javaExamplesMatchTheTestsThatRunThem(String page, Path sources, int count) throws Exception {
        var code = new StringBuilder();
        try (var files = Files.walk(sources)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                // The guide omits the tag, and uses a class name that "mvn test" runs.
                code.append(Files.readString(file)
                        .replace("ExampleIT", "ExampleTest")
                        .replaceAll("(?m)^(import .*\\.Tag;|@Tag.*)|\\s", ""));
            }
        }
        assertThat(JAVA_BLOCK
                        .matcher(Files.readString(Path.of("../docs/guides", page)))
                        .results()
                        .limit(count))
                .extracting(block -> block.group(1))
                .hasSize(count)
                .allMatch(block -> code.indexOf(block.replaceAll("\\s", "")) >= 0);
    }

    @Test
    void relativeLinksPointToExistingFilesAndAnchors() throws Exception {
        List<String> dead = new ArrayList<>();
        for (Path page : pages()) {
            for (Matcher link = LINK.matcher(withoutCode(page)); link.find(); ) {
                Path target = link.group(1).isEmpty()
                        ? page
                        : page.resolveSibling(link.group(1)).normalize();
                String heading = link.group(2);
                if (!Files.exists(target)
                        || (heading != null && !anchors(target).contains(heading))) {
                    dead.add(page + ": " + link.group());
                }
            }
        }
        assertThat(dead).isEmpty();
    }

    /**
     * Verifies that every shell block is marked {@code sh run} or {@code sh example}. DocumentedCommandsIT runs the
     * blocks that are marked {@code sh run}. The pages in {@code PAGES_WITH_OWN_TEST} are exempt, because other tests
     * run their commands.
     */
    @Test
    void eachShellBlockIsMarkedAsRunOrExample() throws Exception {
        List<String> unmarked = new ArrayList<>();
        for (Path page : pages()) {
            if (PAGES_WITH_OWN_TEST.stream().noneMatch(page::endsWith)) {
                Files.readString(page)
                        .lines()
                        .filter(line -> line.strip().matches("```(sh|bash|console)( (?!run$|example$).*)?"))
                        .forEach(line -> unmarked.add(page + ": " + line));
            }
        }
        assertThat(unmarked).isEmpty();
    }

    /** The tests of {@code PAGES_WITH_OWN_TEST} find only fences at the start of a line. */
    @Test
    void noTestedShellBlockIsHiddenByIndentation() throws Exception {
        List<String> hidden = new ArrayList<>();
        for (Path page : pages()) {
            // DocumentedCommandsIT finds an "sh run" block in a list, but not in a block quote.
            String fence = PAGES_WITH_OWN_TEST.stream().anyMatch(page::endsWith)
                    ? "(?! +```sh (run|example)$)[\\s>]+```sh\\b.*"
                    : "\\s*[\\t>][\\s>]*```sh run";
            Files.readString(page)
                    .lines()
                    .filter(line -> line.matches(fence))
                    .forEach(line -> hidden.add(page + ": " + line));
        }
        assertThat(hidden).isEmpty();
    }

    /** Covers messages, comments, alerts, the web UI, packaged files and scripts. */
    @Test
    void pagesAndHeadingsThatSourcesCiteExist() throws IOException {
        List<String> dead = new ArrayList<>();
        int count = 0;
        for (Path source : files("src/main", "../deploy", "../dev", "../.github", "../Dockerfile", "../Makefile")) {
            // This charset can decode binary files too.
            String text = Files.readString(source, StandardCharsets.ISO_8859_1)
                    .replaceAll(LINE_CONTINUATION, " ")
                    .replaceAll(STRING_CONCATENATION, "");
            for (Matcher citation = CITATION.matcher(text); citation.find(); count++) {
                Path page = Path.of("../docs", citation.group("page"));
                String heading = citation.group("heading");
                String anchor = heading == null ? citation.group("anchor") : Markdown.anchor(heading);
                if (!Files.exists(page) || (anchor != null && !anchors(page).contains(anchor))) {
                    dead.add(source + ": " + citation.group());
                }
            }
        }
        assertThat(count).isGreaterThan(80);
        assertThat(dead).isEmpty();
    }

    private static String withoutCode(Path page) throws IOException {
        return Files.readString(page).replaceAll(CODE_BLOCK, "").replaceAll("`[^`\\n]*`", "");
    }

    private static List<Path> pages() throws IOException {
        try (var root = Files.list(Path.of(".."));
                var docs = Files.walk(Path.of("../docs"))) {
            return Stream.concat(root, docs)
                    .filter(file -> file.toString().endsWith(".md"))
                    .toList();
        }
    }

    /** Returns the explicit anchors of a page and those that GitHub derives from its headings. */
    private static Set<String> anchors(Path page) throws IOException {
        String text = Files.readString(page).replaceAll(CODE_BLOCK, "");
        Set<String> anchors = new HashSet<>();
        EXPLICIT_ANCHOR.matcher(text).results().forEach(anchor -> anchors.add(anchor.group(1)));
        text.lines()
                .filter(line -> line.matches("#+ .*"))
                .map(line -> Markdown.anchor(line.replaceFirst("#+ ", "")))
                .forEach(anchors::add);
        return anchors;
    }

    @Test
    void internalsNameOnlyTypesThatExist() throws Exception {
        Set<String> known = new HashSet<>(OTHER_NAMES);
        for (Path source : javaSources()) {
            TYPE_DECLARATION.matcher(Files.readString(source)).results().forEach(type -> known.add(type.group(1)));
        }
        List<String> unknown = new ArrayList<>();
        for (Path page : pages()) {
            // Skip adding-a-feature.md and the adr subdirectory, because those pages also name
            // hypothetical and third-party types.
            if (page.getParent().endsWith("internals") && !page.endsWith("adding-a-feature.md")) {
                TYPE_NAMED
                        .matcher(Files.readString(page))
                        .results()
                        .filter(type -> !known.contains(type.group(1)))
                        .forEach(type -> unknown.add(page + ": " + type.group(1)));
            }
        }
        assertThat(unknown).isEmpty();
    }

    @Test
    void codeMapNamesOnlyClassesThatExistInTheirPackage() throws Exception {
        List<Path> sources = javaSources();
        List<String> files = QUALIFIED_TYPE
                .matcher(Files.readString(Path.of("../docs/internals/where.md")))
                .results()
                .map(type -> "registry/" + type.group(1).replace('.', '/') + ".java")
                .toList();
        assertThat(files).hasSizeGreaterThan(50);
        assertThat(files)
                .filteredOn(file -> sources.stream().noneMatch(source -> source.endsWith(file)))
                .isEmpty();
    }

    private static List<Path> javaSources() throws IOException {
        return files("src").stream()
                .filter(file -> file.toString().endsWith(".java"))
                .toList();
    }

    /** Returns the files below the directory {@code inEachModule} of each module, and below the other paths. */
    private static List<Path> files(String inEachModule, String... others) throws IOException {
        List<Path> roots = new ArrayList<>(Stream.of(others).map(Path::of).toList());
        try (var modules = Files.newDirectoryStream(Path.of(".."), module -> Files.exists(module.resolve("pom.xml")))) {
            modules.forEach(module -> roots.add(module.resolve(inEachModule)));
        }
        List<Path> found = new ArrayList<>();
        for (Path root : roots.stream().filter(Files::exists).toList()) {
            try (var files = Files.walk(root)) {
                files.filter(file ->
                                Files.isRegularFile(file) && !file.toString().contains("node_modules"))
                        .forEach(found::add);
            }
        }
        return found;
    }
}
