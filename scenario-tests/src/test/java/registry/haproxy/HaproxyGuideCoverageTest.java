package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Verifies that every {@code registry-haproxy} configuration in the documentation is a {@link Recipe}. */
final class HaproxyGuideCoverageTest {
    /** A code block, which can be indented or quoted. The groups are the indentation, language and content. */
    private static final Pattern BLOCK = Pattern.compile("(?ms)^([ >]*)```(\\w*)[^\\n]*\\n(.*?)^[ >]*```");

    private static final String TOP_LEVEL_KEY = "(agents|agents_tls|frontends|haproxy|publish|services): *($|[#\\[{])";

    @Test
    void everyConfigurationInTheDocumentationIsRun() throws IOException {
        assertThat(untestedBlocks(Path.of("../docs")))
                .as("configurations that no test runs; use an unindented yaml block on one of Recipe.PAGES")
                .isEmpty();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            guides/haproxy-new.md | ''     | yaml | services: {web: {}}         | false
            guides/haproxy-new.md | '    ' | yaml | services: {web: {}}         | true
            guides/haproxy-new.md | '> '   | yaml | services: {web: {}}         | true
            guides/haproxy-new.md | ''     | text | services: {web: {}}         | true
            guides/other.md       | ''     | yaml | publish: []                 | true
            reference/haproxy.md  | ''     | yaml | frontends:                  | true
            guides/other.md       | ''     | yaml | scrape_configs: []          | false
            guides/other.md       | ''     | yaml | services: {a: {image: a}}   | false
            guides/other.md       | ''     | text | haproxy: running            | false
            """)
    void reportsOnlyConfigurationsThatAreNotRun(
            String page, String indentation, String language, String content, boolean isReported, @TempDir Path docs)
            throws IOException {
        Path file = docs.resolve(page);
        Files.createDirectories(file.getParent());
        Files.write(file, List.of(indentation + "```" + language, indentation + content, indentation + "```"));
        assertThat(untestedBlocks(docs)).isEqualTo(isReported ? List.of(page + ":1") : List.of());
    }

    private static List<String> untestedBlocks(Path docs) throws IOException {
        List<String> untested = new ArrayList<>();
        try (var files = Files.walk(docs)) {
            for (Path page : files.filter(file -> file.toString().endsWith(".md"))
                    .sorted()
                    .toList()) {
                String text = Files.readString(page);
                List<Recipe> recipes = Recipe.on(page);
                for (MatchResult block : BLOCK.matcher(text).results().toList()) {
                    long line = text.substring(0, block.start()).lines().count() + 1;
                    String title = page.getFileName() + ":" + line + ":";
                    if (isConfiguration(block)
                            && recipes.stream().noneMatch(each -> each.title().startsWith(title))) {
                        untested.add(docs.relativize(page) + ":" + line);
                    }
                }
            }
        }
        return untested;
    }

    /** Excludes Compose files, and the tutorials' shell blocks that write a configuration, which have other tests. */
    private static boolean isConfiguration(MatchResult block) {
        return !block.group(2).equals("sh")
                && !block.group(3).contains("image:")
                && Pattern.compile("(?m)^" + block.group(1) + TOP_LEVEL_KEY)
                        .matcher(block.group(3))
                        .find();
    }
}
