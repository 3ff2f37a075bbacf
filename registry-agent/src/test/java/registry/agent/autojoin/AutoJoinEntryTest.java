package registry.agent.autojoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.task.Clock;

/** Tests the syntax of entries, and the commands of {@code exec=}. No provider is looked up. */
class AutoJoinEntryTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    tag_value = b  tag_key=a provider=aws                         | provider=aws tag_key=a tag_value=b
                    "provider"="aws" tag_key="a =\\"\\x41\\\\" ecs_cluster=""     | provider=aws tag_key=a ="A\\
                    provider=aws tag_key=a access_key_id=1 secret_access_key="2=" | provider=aws tag_key=a
                    provider=aws tag_key=a session_token=3 endpoint=ec2.test      | provider=aws tag_key=a
                    provider=gce tag_value=a zone_pattern=us-\\w+.*               | provider=gce zone_pattern=us-\\w+.* tag_value=a
                    exec= /bin/list --token 1                                     | exec=/bin/list
                    """)
    void nameIsIndependentOfOrderQuotingAndSecrets(String text, String name) {
        assertThat(AutoJoinEntry.parse(text).name()).isEqualTo(name);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    provider=k8s token=pw4711                        | found provider "k8s", expected aws or gce
                    tag_key=a                                        | found provider ""
                    provider=aws                                     | requires tag_key
                    provider=aws tag_key=a service=ecs               | found service "ecs", expected ec2
                    provider=aws tag_key=a ecs_family=b              | unsupported key "ecs_family"
                    provider=aws tag_key=a addr_type=private_v6      | found addr_type "private_v6"
                    provider=aws tag_key=a region=a/b                | found region
                    provider=aws tag_key=a endpoint=u:pw4711@a.test  | found endpoint
                    provider=aws tag_key=a tag_key=b                 | duplicate key "tag_key"
                    provider=aws tag_key=a pw4711=b                  | unsupported key <hidden>
                    provider=aws tag_key= session_token=pw4711       | expected key=value at character 36
                    provider=aws session_token=pw4711=               | needs double quotes
                    provider=aws session_token="pw4711               | at character 14
                    provider=aws session_token="pw4711\\q"           | invalid quoted string at character 28
                    provider=gce                                     | requires tag_value or label_key
                    provider=gce tag_value=a label_key=b             | must be set together
                    provider=gce tag_value=a credentials_file=pw4711 | unsupported key "credentials_file"
                    exec=                                            | expected an executable
                    exec=TOKEN=pw4711 list                           | expected an executable
                    """)
    void rejectsUnusableEntryWithoutQuotingSecret(String text, String message) {
        assertThatThrownBy(() -> AutoJoinEntry.parse(text))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(message)
                .hasMessageNotContaining("4711");
    }

    private AutoJoinEntry script(String content) throws IOException {
        Path script = Files.writeString(directory.resolve("list"), content);
        return AutoJoinEntry.parse("exec=sh " + script + " --key=pw4711 -px4711y");
    }

    @Test
    void splitsOutputAtWhitespaceAndIgnoresStderr() throws Exception {
        var entry = script("cat; echo notice >&2; printf ' 10.0.0.2\\t\"::1\"\\n10.0.0.1:9 10.0.0.2'");
        assertThat(entry.lookUp(Map.of())).containsExactly("10.0.0.1:9", "10.0.0.2", "::1");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    true                                        | found no addresses
                    echo 10.0.0.1 $1                            | result 2 of 2 is not an IP address
                    echo localhost                              | result 1 of 1 is not an IP address
                    echo 10.0.0.1; exit 3                       | exit status 3
                    echo denied $1 ${2#-p} >&2; exit 1          | exit status 1: denied --<hidden>=<hidden> <hidden>
                    head -c 262145 /dev/zero                    | output exceeds 262144 bytes
                    """)
    void reportsFailedCommandWithoutItsArguments(String content, String message) {
        assertThatThrownBy(() -> script(content).lookUp(Map.of())).hasMessage(message);
    }

    @Test
    void reportsMissingAndHangingCommand() {
        assertThatThrownBy(() -> AutoJoinEntry.parse("exec=/absent pw4711").lookUp(Map.of()))
                .hasMessage("fork/exec /absent: no such file or directory");
        assertThatThrownBy(() -> script("sleep 600").lookUp(Map.of(), Duration.ofMillis(50)))
                .hasMessage("timed out after 50ms");
    }

    @Test
    void closingPollerKillsCommandAndItsChildren() throws Exception {
        Path pid = Files.createFile(directory.resolve("pid"));
        var entry = script("sleep 600 & echo $! >" + pid + "; wait");
        ProcessHandle child;
        try (var poller = new AutoJoinPoller(entry, Duration.ZERO, () -> false, () -> {}, Clock.SYSTEM)) {
            poller.start();
            await().until(() -> Files.size(pid) > 0);
            child = ProcessHandle.of(Long.parseLong(Files.readString(pid).strip()))
                    .orElseThrow();
        }
        // A zombie counts as alive, but has no command.
        await().until(() -> child.info().command().isEmpty());
    }
}
