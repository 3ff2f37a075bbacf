package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.token.AgentTokens;
import registry.cli.CommandLine.Result;

/** Tests that {@code validate} rejects a configuration in which a missing ACL setting would expose the data. */
class ValidateAclsTest {
    @TempDir
    private Path directory;

    /** Asserts that both forms of the command fail with the error, or succeed if it is empty. */
    private void assertVerdict(String hcl, String error) throws IOException {
        Path file = Files.writeString(directory.resolve("agent.hcl"), """
                node_name = "n1" bind_addr = "127.0.0.1" data_dir = "%s" acl_master_token = "root"
                %s
                """.formatted(directory, hcl));
        for (String mode : new String[] {"-from-consul=false", "-from-consul"}) {
            try (var line = new CommandLine()) {
                Result result = line.run("validate", mode, file.toString());
                String output = result.out() + result.err();
                assertThat(result.code()).as(output).isEqualTo(error.isEmpty() ? 0 : 1);
                assertThat(output).contains(error);
            }
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            server = true acl { enabled = true }                            | acl.default_policy is not set
            server = true acl_datacenter = "dc1"                            | acl.default_policy is not set
            server = true acl { enabled = true default_policy = "allow" }   | ''
            server = true acl { enabled = true } acl_default_policy = "deny" | ''
            server = true acl_datacenter = "dc1" acl_default_policy = "warn" | ''
            acl { enabled = true }                                          | ''
            acl { default_policy = "deny" }                                 | "deny", but acl.enabled is not set
            server = true acl { default_policy = "warn" }                   | "warn", but acl.enabled is not set
            acl_default_policy = "deny" primary_datacenter = "dc1"          | "deny", but acl.enabled is not set
            acl { default_policy = "allow" }                                | ''
            server = true acl { enabled = false default_policy = "deny" }   | ''
            """)
    void requiresEnabledAndDefaultPolicyTogether(String hcl, String error) throws IOException {
        assertVerdict(hcl, error);
    }

    @ParameterizedTest
    @CsvSource({"acl{enabled=true}", "acl{default_policy=\"deny\"}"})
    void devModeNeedsOnlyOneOfThem(String hcl) throws IOException {
        try (var line = new CommandLine()) {
            Result result = line.run("validate", "-from-consul", "-dev", "-hcl=" + hcl);
            assertThat(result.code()).as(result.out()).isZero();
        }
    }

    @Test
    void pendingImportOfClusterWithAclsNeedsExplicitSetting() throws Exception {
        String archive = "../registry-server/src/test/resources/consul/acl-data-dir.tar.gz";
        var tar = new ProcessBuilder("tar", "-xzf", archive, "--strip-components=1", "-C", directory.toString());
        assertThat(tar.start().waitFor()).isZero();
        String single = "server = true bootstrap_expect = 1";

        assertVerdict(single, "Consul's data is from a cluster with ACLs");
        try (var line = new CommandLine()) {
            Path join = Files.writeString(directory.resolve("join.hcl"), "retry_join = [\"127.0.0.1:18301\"]");
            Result joining = line.run("validate", directory.resolve("agent.hcl").toString(), join.toString());
            assertThat(joining.code()).isZero();
            assertThat(joining.out() + joining.err()).contains("Consul's data is from a cluster with ACLs");
        }
        assertVerdict(single + " acl { enabled = false }", "");
        assertVerdict("server = false", "");

        Files.createFile(directory.resolve("format"));
        assertVerdict(single, "");
    }

    @Test
    void serverThatLastRanWithAclsNeedsExplicitSetting() throws IOException {
        var tokens = new AgentTokens(directory, new AgentTokens.Config(Map.of(), false));
        tokens.setAclEnabled(true);
        assertVerdict("server = true", "this server last ran with ACLs");
        assertVerdict("server = true acl { enabled = false }", "");
        assertVerdict("server = false", "");

        tokens.setAclEnabled(false);
        assertVerdict("server = true", "");
    }
}
