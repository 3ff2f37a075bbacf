package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.gossip.seed.GossipFiles;
import registry.cli.CommandLine.Result;
import registry.common.net.IpAddresses;
import registry.common.os.HostEnvironment;

/** Tests that {@code validate} reports an agent that needs other hosts but has no gossip key. */
class ValidateIsolationTest {
    private static final String KEY = "i0P+gFTkLPg0h53eNYjydg==";
    private static final String NO_KEY = "this agent has no gossip key";
    private static final String REMOTE_JOIN = "retry_join = [\"203.0.113.1\"]";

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

    private void writeGossipFile(String name, String text) throws IOException {
        Files.writeString(
                Files.createDirectories(directory.resolve("data/serf")).resolve(name), text);
    }

    /** Asserts that the configuration is valid, with a warning that names {@code cause} unless that is empty. */
    private void assertVerdict(String hcl, String cause) throws IOException {
        Result result = validate(hcl);
        assertThat(result.code()).as(result.err()).isZero();
        if (cause.isEmpty()) {
            assertThat(result.err()).doesNotContain(NO_KEY);
            return;
        }
        assertThat(result.err())
                .containsSubsequence(
                        "-encrypt",
                        "set encrypt to the same key on every node",
                        NO_KEY,
                        cause,
                        "encrypt_verify_incoming = false on every node")
                .doesNotContain("SECRET");
        assertVerdict(hcl + " encrypt_verify_incoming = false", "");
        assertVerdict(hcl + " encrypt = \"" + KEY + "\"", "");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            ''                                                        | ''
            retry_join = ["127.0.0.2", "[::1]:1", "LocalHost:1"]      | ''
            retry_join = ["0.0.0.0", ":8311"]                         | ''
            retry_join = ["N1", "n1:8301"]                            | ''
            retry_join = ["n1", "n2"]                                 | "n2" in retry_join
            retry_join_wan = ["localhost"]                            | ''
            retry_join = ["127.0.0.2", "203.0.113.1"]                 | "203.0.113.1" in retry_join
            start_join = ["[2001:db8::1]:8301"]                       | in start_join
            retry_join = ["server1"]                                  | "server1" in retry_join
            retry_join = ["localhost.example.org"]                    | in retry_join
            retry_join = ["exec=echo SECRET"]                         | "exec=echo
            retry_join_wan = ["203.0.113.1"]                          | in retry_join_wan
            start_join_wan = ["203.0.113.1"]                          | in retry_join_wan
            advertise_addr = "203.0.113.1" retry_join = ["203.0.113.1"]      | ''
            advertise_addr = "203.0.113.1" retry_join = ["203.0.113.1:8311"] | in retry_join
            """)
    void reportsJoinEntryThatMayBeOnAnotherHost(String hcl, String cause) throws IOException {
        assertVerdict(hcl, cause);
        assertThat(directory.resolve("data")).doesNotExist();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            ''                                           | ''                       | ''
            retry_join = ["127.0.0.1", "localhost", "n1"] | ''                      | ''
            retry_join_wan = ["127.0.0.1:8300"]          | ''                       | ''
            retry_join = ["127.0.0.2"]                   | ''                       | "127.0.0.2" in retry_join
            retry_join = ["localhost:8311"]              | ''                       | in retry_join
            retry_join = ["203.0.113.1"]                 | ''                       | in retry_join
            ''                                           | "127.0.0.1:8311": "id"   | lists a member at 127.0.0.1:8311
            """)
    void serverWithAclsNeedsKeyForAnyOtherAgent(String join, String member, String cause) throws IOException {
        GossipFiles.recordAdmission(directory.resolve("data"), /* isOwnHostOnly= */ true);
        writeGossipFile("members.json", "{\"Members\": {%s}}".formatted(member));
        String hcl = join + " acl { enabled = true default_policy = \"deny\" } ";

        String warnings = validate(hcl).err();

        if (cause.isEmpty()) {
            assertThat(warnings).isEmpty();
        } else {
            assertThat(warnings)
                    .containsSubsequence("set encrypt", "has ACLs and no gossip key", cause)
                    .doesNotContain("encrypt_verify_incoming");
        }
        assertThat(validate(hcl + "encrypt = \"" + KEY + "\"").err()).isEmpty();
        assertThat(validate(hcl + "encrypt_verify_incoming = false").err()).isEmpty();
    }

    @Test
    void acceptsEveryAddressOfThisHost() throws IOException {
        List<InetAddress> addresses = NetworkInterface.networkInterfaces()
                .flatMap(NetworkInterface::inetAddresses)
                .toList();
        assertThat(addresses).isNotEmpty();
        for (InetAddress address : addresses) {
            assertVerdict("retry_join = [\"%s\"]".formatted(IpAddresses.withPort(address.getHostAddress(), 1)), "");
        }
    }

    @Test
    void acceptsNameOfThisHost() throws IOException {
        assertVerdict("retry_join = [\"%s\"]".formatted(HostEnvironment.hostName()), "");
    }

    @Test
    void acceptsFormerAddressOfThisHostOnlyIfNoOtherHostWasAdmitted() throws IOException {
        Path data = directory.resolve("data");
        GossipFiles.recordAdmission(data, /* isOwnHostOnly= */ true);
        writeGossipFile("local.snapshot", "alive: n2 203.0.113.2:8301\n");
        assertVerdict("", "lists a member at 203.0.113.2:8301");

        writeGossipFile("members.json", "{\"Members\": {\"203.0.113.1:9301\": \"id\"}}");
        assertVerdict("", "");
        assertVerdict(REMOTE_JOIN, "in retry_join");

        GossipFiles.recordAdmission(data, /* isOwnHostOnly= */ false);
        assertVerdict("", "lists a member at 203.0.113.1:9301");
    }

    @Test
    void certificatesExemptOnlyOtherDatacenters() throws IOException {
        String tls = "verify_incoming = true ca_file = \"ca\" cert_file = \"cert\" key_file = \"key\" ";
        assertVerdict(tls + "retry_join_wan = [\"203.0.113.1\"]", "");
        assertVerdict(tls + REMOTE_JOIN, "in retry_join");
    }

    @Test
    void keyInDataDirectorySufficesIfAgentReadsIt() throws IOException {
        writeGossipFile("local.keyring", "[\"" + KEY + "\"]");
        assertVerdict(REMOTE_JOIN, "");
        assertVerdict(REMOTE_JOIN + " disable_keyring_file = true", "in retry_join");

        writeGossipFile("local.keyring", "[]");
        assertVerdict(REMOTE_JOIN, "in retry_join");
    }

    @Test
    void warnsIfKeyringCannotBeRead() throws IOException {
        writeGossipFile("local.keyring", "damaged");
        assertThat(validate(REMOTE_JOIN).err()).contains("cannot tell whether the agent needs a gossip key");
    }

    @ParameterizedTest
    @CsvSource({"127.0.0.2:8301, ''", "203.0.113.1:8301, lists a member at 203.0.113.1:8301"})
    void ownListOfMembersTakesPrecedenceOverConsuls(String address, String cause) throws IOException {
        writeGossipFile("local.snapshot", "alive: n2 203.0.113.2:8301\n");
        writeGossipFile("members.json", "{\"Members\": {\"%s\": \"id\"}}".formatted(address));
        assertVerdict("", cause);
    }

    /** A semicolon stands for a line break. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            alive: n1 203.0.113.1:8301;clock: 1;           | ''                        | ''
            alive: n 2 203.0.113.2:8301;clock: 1;          | ''                        | 203.0.113.2:8301
            alive: n 2 203.0.113.2:8301;not-alive: n 2;    | ''                        | ''
            alive: n2 203.0.113.2:8301;leave;              | ''                        | ''
            alive: n2 203.0.113.2:8301;leave;              | rejoin_after_leave = true | 203.0.113.2:8301
            alive: n2 127.0.0.2:8301;alive: n3 12          | ''                        | ''
            """)
    void readsConsulsListOfMembers(String lines, String hcl, String cause) throws IOException {
        writeGossipFile("local.snapshot", lines.replace(';', '\n'));
        assertVerdict(hcl, cause);
    }
}
