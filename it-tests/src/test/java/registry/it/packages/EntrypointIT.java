package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import registry.it.fixture.Launcher;

class EntrypointIT {
    /**
     * Verifies that the entry point can read the list of subcommands from the real help text. {@link EntrypointTest}
     * uses a fake help text.
     */
    @Test
    void recognizesSubcommandInRealHelpText() {
        String path = Launcher.home().resolve("bin") + ":" + System.getenv("PATH");

        Launcher.Result result = Launcher.run(
                List.of("sh", "../deploy/packages/container/docker-entrypoint.sh", "keygen"),
                Map.of("PATH", path, "CONSUL_DISABLE_PERM_MGMT", "1"),
                "");

        assertThat(result.out().strip()).as(result.all()).isBase64().hasSize(44);
    }
}
