package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.testsupport.OpenSsl;

/** Tests that {@code validate} reports a certificate that other agents would reject for its names. */
@Tag("verify")
class ValidateNameConstraintsTest {
    @ParameterizedTest
    @CsvSource({"client.dc1.consul, true, 0", "example.com, true, 1", "example.com, false, 0"})
    void rejectsExcludedNameOnlyIfRpcIsVerified(String name, boolean isVerified, int errors, @TempDir Path directory)
            throws IOException {
        var openSsl = new OpenSsl(directory);
        openSsl.issue("ca", "ca", "/CN=Root", OpenSsl.CA, "nameConstraints=permitted;DNS:consul");
        openSsl.issue("own", "ca", "/CN=a", "subjectAltName=DNS:" + name);
        Path file = Files.writeString(directory.resolve("agent.hcl"), """
                bind_addr = "127.0.0.1" node_name = "n1" data_dir = "%1$s/data" verify_outgoing = %2$s
                ca_file = "%1$s/ca.pem" cert_file = "%1$s/own.pem" key_file = "%1$s/own.key"
                """.formatted(directory, isVerified));

        List<String> paths = List.of(file.toString());

        // A package upgrade validates the sources of the running agent.
        assertThat(ConfigLoader.validate(ConfigSources.files(paths, "")).errors())
                .hasSize(errors)
                .allMatch(error -> error.contains("do not permit the name " + name));
        assertThat(ConfigLoader.validate(paths, "").warnings())
                .filteredOn(warning -> warning.contains("do not permit the name " + name))
                .hasSize(errors);
    }
}
