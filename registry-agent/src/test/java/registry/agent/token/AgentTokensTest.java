package registry.agent.token;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class AgentTokensTest {
    @TempDir private Path dir;

    @Test
    void persistsHttpTokenInOwnerOnlyFile() throws IOException {
        Map<AgentTokenType, String> configured = Map.of(AgentTokenType.AGENT, "file");
        new AgentTokens(dir, configured).set(AgentTokenType.AGENT, "http");

        var restarted = new AgentTokens(dir, configured);

        assertThat(restarted.secret(AgentTokenType.AGENT)).isEqualTo("http");
        assertThat(Files.getPosixFilePermissions(dir.resolve("acl-tokens.json")))
                .isEqualTo(PosixFilePermissions.fromString("rw-------"));

        restarted.set(AgentTokenType.AGENT, "");
        assertThat(new AgentTokens(dir, configured).secret(AgentTokenType.AGENT)).isEqualTo("file");
    }

    @Test
    void fallsBackToDefaultTokenForDnsAndNodeSecretForAgent() throws IOException {
        var tokens = new AgentTokens(dir, Map.of(AgentTokenType.DEFAULT, "d"));

        assertThat(tokens.secret(AgentTokenType.AGENT)).hasSize(36);
        assertThat(tokens.secret(AgentTokenType.DNS)).isEqualTo("d");
        assertThat(tokens.secret(AgentTokenType.AGENT_RECOVERY)).isEmpty();
    }

    @Test
    void nodeSecretIsStablePerDataDirectory() throws IOException {
        String secret = new AgentTokens(dir, Map.of()).nodeSecret();

        assertThat(new AgentTokens(dir, Map.of()).nodeSecret()).isEqualTo(secret);
        assertThat(new AgentTokens(dir.resolve("new"), Map.of()).nodeSecret()).isNotEqualTo(secret);
        assertThat(Files.getPosixFilePermissions(dir.resolve("acl-node-secret")))
                .isEqualTo(PosixFilePermissions.fromString("rw-------"));
    }

    @Test
    void readsConsulTokenFile() throws IOException {
        Files.writeString(
                dir.resolve("acl-tokens.json"),
                "{\"agent\":\"a\",\"agent_master\":\"m\",\"default\":\"\"}");

        var tokens = new AgentTokens(dir, Map.of(AgentTokenType.DEFAULT, "d"));

        assertThat(tokens.secret(AgentTokenType.AGENT_RECOVERY)).isEqualTo("m");
        assertThat(tokens.secret(AgentTokenType.DEFAULT)).isEqualTo("d");
    }
}
