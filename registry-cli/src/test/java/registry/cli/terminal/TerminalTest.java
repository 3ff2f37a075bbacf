package registry.cli.terminal;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TerminalTest {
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
