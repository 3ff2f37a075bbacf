package registry.haproxy.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ConfigDocumentTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            [yes, On, TRUE, no, Off, False]        | [true,true,true,false,false,false]
            [~, null, NULL]                        | [null,null,null]
            [10_000, +1, 010, 0x1F, 0b11]          | [10000,1,8,31,3]
            ['yes', "1", !!str on, y, n, oFF]      | ["yes","1","on","y","n","oFF"]
            [! "5", ! on, !!bool yes, !!int "5"]   | [5,true,true,5]
            [089, 0o17, 80:30, 1.10, 2026-01-01]   | ["089","0o17","80:30","1.10","2026-01-01"]
            """)
    void readsUnquotedWordsAsYaml11(String yaml, String json) {
        assertThat(new ConfigDocument(Path.of("in.yaml"), yaml).read().toString())
                .isEqualTo(json);
    }

    /** Parsing the file once for each of these errors would take hours. */
    @Test
    @Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void findsLinesOfManyErrorsInOnePass() {
        String services = IntStream.range(0, 20_000)
                .mapToObj("  s%d: {tags: *tags}\n"::formatted)
                .collect(Collectors.joining());
        var document = new ConfigDocument(Path.of("in.yaml"), "services:\n  a: {tags: &tags [a]}\n" + services);

        assertThatThrownBy(document::read)
                .hasMessageContainingAll("in.yaml:3: services.s0.tags: ", "in.yaml:20002: services.s19999.tags: ");
    }
}
