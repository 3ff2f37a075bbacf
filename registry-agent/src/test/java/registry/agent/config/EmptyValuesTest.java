package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the forms in which templates write empty values to JSON files. */
class EmptyValuesTest {
    private static final String CHECK = "{'check':{'name':'c','http':'http://a','interval':'1s','header':%s}}";

    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{'node_meta':%s}|{'rack':null}|{'rack':''}",
                "{'node_meta':%s}|[]|{}",
                "{'service':{'name':'web','tags':%s}}|['a',null]|['a','']",
                "{'service':{'name':'web','meta':%s}}|{'version':null}|{'version':''}",
                "{'service':{'name':'web','meta':%s}}|[]|{}",
                CHECK + "|{'A':null,'B':[null]}|{'A':[],'B':['']}",
                CHECK + "|[]|{}"
            })
    void readsValueAsEmpty(String file, String value, String equivalent) {
        LoadedConfig actual = sources(file.formatted(value)).load();
        LoadedConfig expected = sources(file.formatted(equivalent)).load();

        assertThat(actual.errors()).isEmpty();
        assertThat(actual.settings()).isEqualTo(expected.settings());
        assertThat(actual.config().definitions()).isEqualTo(expected.config().definitions());
    }

    @Test
    void nullDoesNotEmptyAnAllowList() {
        assertThat(sources("{'http_config':{'allow_write_http_from':[null]}}").loadError())
                .contains("allow_write_http_from");
    }

    @Test
    void rejectsOtherTypes() {
        assertThat(sources("{'service':{'name':'web','tags':[null,1]}}").loadError())
                .endsWith("service.tags[1]: a number, expected a string");
    }

    private Sources sources(String json) {
        return new Sources(directory).file("f.json", json.replace('\'', '"'));
    }
}
