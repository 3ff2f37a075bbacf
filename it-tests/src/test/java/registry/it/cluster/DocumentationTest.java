package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What the pages show and name is there. */
final class DocumentationTest {
    /** A type in backticks; words of the API such as {@code LockIndex} stand without them. */
    private static final Pattern TYPE_NAMED = Pattern.compile("`([A-Z][a-z]+[A-Za-z]*)`");

    private static final Pattern LINK =
            Pattern.compile("\\]\\((?!\\w+:|[./]+releases/latest)([^)#\\s]*)(?:#([^)\\s]*))?\\)");

    /** The pages whose commands QuickStartIT, MigrationIT and dev/packages-test.sh run. */
    private static final List<String> PAGES_WITH_OWN_TEST =
            List.of(
                    "getting-started/quick-start.md",
                    "getting-started/install.md",
                    "getting-started/cluster.md",
                    "guides/upgrade.md",
                    "guides/migrate-from-consul.md");

    @ParameterizedTest
    @CsvSource({
        "internals/testing.md, src/test/java/registry/it/cluster/ExampleIT.java",
        "guides/testing.md, ../test-kit/src/test/java/orders/OrdersTest.java"
    })
    void theExampleOfThePageIsTheOneThatRuns(String page, Path source) throws Exception {
        String example = Files.readString(source);
        assertThat(Files.readString(Path.of("../docs", page)))
                .contains("```java\n" + example.substring(example.indexOf("import")) + "```\n");
    }

    /** Links within the project lead to files and headings that exist. */
    @Test
    void eachLinkLeadsSomewhere() throws Exception {
        List<String> dead = new ArrayList<>();
        for (Path page : pages()) {
            for (Matcher link = LINK.matcher(withoutCode(page)); link.find(); ) {
                Path target =
                        link.group(1).isEmpty()
                                ? page
                                : page.resolveSibling(link.group(1)).normalize();
                String heading = link.group(2);
                if (!Files.exists(target)
                        || (heading != null && !headings(target).contains(heading))) {
                    dead.add(page + ": " + link.group());
                }
            }
        }
        assertThat(dead).isEmpty();
    }

    /**
     * {@code sh run} is run by DocumentedCommandsIT; the pages on installation and migration have
     * their own.
     */
    @Test
    void eachBlockOfCommandsIsRunOrAnExample() throws Exception {
        List<String> unmarked = new ArrayList<>();
        for (Path page : pages()) {
            if (PAGES_WITH_OWN_TEST.stream().noneMatch(page::endsWith)) {
                Files.readString(page)
                        .lines()
                        .filter(line ->
                                line.strip().matches("```(sh|bash|console)( (?!run$|example$).*)?"))
                        .forEach(line -> unmarked.add(page + ": " + line));
            }
        }
        assertThat(unmarked).isEmpty();
    }

    private static String withoutCode(Path page) throws IOException {
        return Files.readString(page)
                .replaceAll("(?ms)^ *```.*?^ *```$", "")
                .replaceAll("`[^`\\n]*`", "");
    }

    private static List<Path> pages() throws IOException {
        List<Path> pages = new ArrayList<>(List.of(Path.of("../README.md")));
        try (var files = Files.walk(Path.of("../docs"))) {
            files.filter(file -> file.toString().endsWith(".md")).forEach(pages::add);
        }
        return pages;
    }

    /** As GitHub names them. */
    private static Set<String> headings(Path page) throws IOException {
        return Files.readString(page)
                .lines()
                .filter(line -> line.startsWith("#"))
                .map(line -> line.replaceFirst("^#+ ", "").toLowerCase(Locale.ROOT))
                .map(line -> line.replaceAll("[^\\p{L}\\p{N} _-]", "").replace(' ', '-'))
                .collect(Collectors.toSet());
    }

    @Test
    void threadsNameTypesThatExist() throws Exception {
        Set<String> types = mainTypes();
        String page = Files.readString(Path.of("../docs/internals/concurrency.md"));
        Set<String> named = new HashSet<>();
        for (Matcher type = TYPE_NAMED.matcher(page); type.find(); ) {
            named.add(type.group(1));
        }
        assertThat(named).hasSizeGreaterThan(20).isSubsetOf(types);
    }

    @Test
    void eachClassOfAFeatureExists() throws Exception {
        String page = Files.readString(Path.of("../docs/internals/where.md"));
        Set<String> named = new HashSet<>();
        Matcher type = Pattern.compile("\\| `[a-z.]+\\.([A-Z]\\w*)").matcher(page);
        while (type.find()) {
            named.add(type.group(1));
        }
        assertThat(named).hasSizeGreaterThan(50).isSubsetOf(mainTypes());
    }

    private static Set<String> mainTypes() throws IOException {
        Set<String> types = new HashSet<>();
        for (String module :
                List.of(
                        "api-spec",
                        "registry-common",
                        "registry-rpc",
                        "registry-server",
                        "consul-data",
                        "registry-agent",
                        "registry-cli",
                        "registry-haproxy")) {
            try (var files = Files.walk(Path.of("..", module, "src/main/java"))) {
                files.map(file -> file.getFileName().toString())
                        .filter(name -> name.endsWith(".java"))
                        .forEach(name -> types.add(name.substring(0, name.length() - 5)));
            }
        }
        return types;
    }
}
