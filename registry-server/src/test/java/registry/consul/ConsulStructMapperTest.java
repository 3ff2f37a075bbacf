package registry.consul;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;

class ConsulStructMapperTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    {"Checks": ["a"]}                           | a
                    {"Checks": null, "NodeChecks": ["b"]}       | b
                    {"Checks": ["a"], "NodeChecks": ["a", "b"]} | a b
                    {"Checks": ["a"], "NodeChecks": ["b"]}      | a b
                    """)
    void sessionDependsOnChecksAndNodeChecks(String row, String expected) throws Exception {
        assertThat(ConsulStructMapper.session(Json.tree(row.getBytes(UTF_8))).nodeChecks())
                .containsExactly(expected.split(" "));
    }
}
