package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.node.JsonNodeFactory;

class DevAdmissionTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            false | ''                                   | true
            true  | ''                                   | false
            true  | encrypt_verify_incoming = true       | true
            true  | encrypt = "i0P+gFTkLPg0h53eNYjydg==" | true
            """)
    void onlyDevelopmentAgentWithoutKeyAdmitsEveryHostByDefault(boolean devMode, String hcl, boolean verifies) {
        List<String> fragments = List.of("bind_addr = \"127.0.0.1\" data_dir = \"unused\" " + hcl);
        var sources = new ConfigSources(devMode, List.of(), "", fragments, JsonNodeFactory.instance.objectNode());

        assertThat(ConfigLoader.load(sources).config().gossip().security().verifyIncoming())
                .isEqualTo(verifies);
    }
}
