package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.datadir.ConsulFingerprint;
import registry.agent.gossip.seed.GossipFiles;
import registry.cli.CommandLine.Result;

/** Tests what {@code validate} reports about the files that a configuration refers to. */
class ValidateHostFilesTest {
    private static final String OLD_KEY = "i0P+gFTkLPg0h53eNYjydg==";
    private static final String NEW_KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final Path CERTIFICATES = Path.of("../registry-rpc/src/test/resources/registry/rpc/transport/tls");

    @TempDir
    private Path directory;

    private Result validate(String hcl) throws IOException {
        Path file = Files.writeString(directory.resolve("agent.hcl"), """
                server = true node_name = "n1" bind_addr = "127.0.0.1" data_dir = "%s/data"
                %s
                """.formatted(directory, hcl));
        try (var line = new CommandLine()) {
            return line.run("validate", file.toString());
        }
    }

    private String warnings(String hcl) throws IOException {
        Result result = validate(hcl);
        assertThat(result.code()).as(result.err()).isZero();
        return result.err();
    }

    private void writeDataFile(String name, String text) throws IOException {
        Path file = directory.resolve("data").resolve(name);
        Files.createDirectories(file.getParent());
        Files.writeString(file, text);
    }

    @Test
    void warnsWhileTlsFileIsMissing() throws IOException {
        Path key = directory.resolve("agent.key");
        String hcl = "cert_file = \"%s/server.pem\" key_file = \"%s\"".formatted(CERTIFICATES, key);
        assertThat(warnings(hcl)).contains("will not start", key.toString());

        Files.copy(CERTIFICATES.resolve("server.key"), key);

        assertThat(warnings(hcl)).doesNotContain("will not start");
    }

    @Test
    void failsOnceConsulHasWrittenToDataDirOfServer() throws IOException {
        writeDataFile("format", "1");
        ConsulFingerprint.verifyOrRecord(directory.resolve("data"));
        assertThat(validate("").code()).isZero();

        writeDataFile("raft/raft.db", "term 1");

        Result result = validate("");
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains("Consul has written");
    }

    @Test
    void warnsOnceConfiguredKeyHasLeftTheKeyring() throws IOException {
        String hcl = "encrypt = \"%s\"".formatted(OLD_KEY);
        assertThat(warnings(hcl)).doesNotContain("keyring");
        writeDataFile(GossipFiles.KEYRING, "[\"%s\", \"%s\"]".formatted(NEW_KEY, OLD_KEY));
        assertThat(warnings(hcl)).doesNotContain("keyring");

        writeDataFile(GossipFiles.KEYRING, "[\"%s\"]".formatted(NEW_KEY));

        assertThat(warnings(hcl)).contains("not in this agent's keyring").doesNotContain(OLD_KEY, NEW_KEY);
        assertThat(warnings(hcl + " disable_keyring_file = true")).doesNotContain("not in this agent's keyring");
    }
}
