package registry.cli.terminal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TerminalTest {
    @Test
    void keepsCarriageReturnOnlyAtEndOfLine() {
        var printed = new ByteArrayOutputStream();
        var stream = new PrintStream(printed, true, UTF_8);
        var terminal = new Terminal(System.in, stream, stream, Map.of(), false, false);

        terminal.println("key {\r\n\ta\rb\r\r\n}\r\n");
        terminal.printError("c\u001b\r\nd\r");

        assertThat(printed.toString(UTF_8)).isEqualTo("key {\r\n\ta?b?\r\n}\r\n\nc?\r\nd\r\n");
    }

    @Test
    void readsSecretFromFirstLineOfWindowsFileOnStandardInput() throws IOException {
        var in = new ByteArrayInputStream("\ufeffsecret\r\nother\r\n".getBytes(UTF_8));
        var terminal = new Terminal(in, System.out, System.err, Map.of(), false, false);

        assertThat(terminal.secret("-", "Token")).isEqualTo("secret");
    }

    @ParameterizedTest
    @CsvSource({
        "/bin/bash, /bin/bash",
        "/opt/false/zsh, /opt/false/zsh",
        "'', /bin/sh",
        "/usr/sbin/nologin, /bin/sh",
        "/bin/false, /bin/sh",
        "false, /bin/sh"
    })
    void usesShellOfUserIfItCanRunCommands(String variable, String shell) {
        var terminal = new Terminal(System.in, System.out, System.err, Map.of("SHELL", variable), false, false);
        assertThat(terminal.inShell("a b")).containsExactly(shell, "-c", "a b");
    }
}
