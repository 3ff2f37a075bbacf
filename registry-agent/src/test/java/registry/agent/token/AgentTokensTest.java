package registry.agent.token;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class AgentTokensTest {
    @TempDir
    private Path dir;

    @Test
    void persistsHttpTokenInOwnerOnlyFile() throws IOException {
        Map<AgentTokenType, String> configured = Map.of(AgentTokenType.AGENT, "file");
        new AgentTokens(dir, persisted(configured)).set(AgentTokenType.AGENT, "http");

        var restarted = new AgentTokens(dir, persisted(configured));

        assertThat(restarted.secret(AgentTokenType.AGENT)).hasValue("http");
        assertThat(Files.getPosixFilePermissions(dir.resolve("acl-tokens.json")))
                .isEqualTo(PosixFilePermissions.fromString("rw-------"));

        restarted.set(AgentTokenType.AGENT, "");
        assertThat(new AgentTokens(dir, persisted(configured)).secret(AgentTokenType.AGENT))
                .hasValue("file");
    }

    @Test
    void fallsBackToDefaultTokenForDnsAndAgent() throws IOException {
        var tokens = new AgentTokens(dir, persisted(Map.of(AgentTokenType.DEFAULT, "d")));

        assertThat(tokens.secret(AgentTokenType.AGENT)).hasValue("d");
        assertThat(tokens.secret(AgentTokenType.DNS)).hasValue("d");
        assertThat(tokens.secret(AgentTokenType.AGENT_RECOVERY)).isEmpty();
    }

    @Test
    void nodeSecretIsStablePerDataDirectory() throws IOException {
        String secret = new AgentTokens(dir, persisted(Map.of())).nodeSecret();

        assertThat(new AgentTokens(dir, persisted(Map.of())).nodeSecret()).isEqualTo(secret);
        assertThat(new AgentTokens(dir.resolve("new"), persisted(Map.of())).nodeSecret())
                .isNotEqualTo(secret);
        assertThat(Files.getPosixFilePermissions(dir.resolve("acl-node-secret")))
                .isEqualTo(PosixFilePermissions.fromString("rw-------"));
    }

    @Test
    void readsConsulTokenFile() throws IOException {
        Files.writeString(dir.resolve("acl-tokens.json"), "{\"agent\":\"a\",\"agent_master\":\"m\",\"default\":\"\"}");

        var tokens = new AgentTokens(dir, persisted(Map.of(AgentTokenType.DEFAULT, "d")));

        assertThat(tokens.secret(AgentTokenType.AGENT_RECOVERY)).hasValue("m");
        assertThat(tokens.secret(AgentTokenType.DEFAULT)).hasValue("d");
    }

    @Test
    void httpTokenLastsUntilReloadOrRestartWithoutPersistence() throws IOException {
        var config = new AgentTokens.Config(Map.of(AgentTokenType.AGENT, "file"), false);
        var tokens = new AgentTokens(dir, config);

        tokens.set(AgentTokenType.AGENT, "http");

        assertThat(tokens.secret(AgentTokenType.AGENT)).hasValue("http");
        assertThat(dir.resolve("acl-tokens.json")).doesNotExist();
        tokens.reload(config);
        assertThat(tokens.secret(AgentTokenType.AGENT)).hasValue("file");

        new AgentTokens(dir, persisted(Map.of())).set(AgentTokenType.AGENT, "stored");
        assertThat(new AgentTokens(dir, config).secret(AgentTokenType.AGENT)).hasValue("file");
    }

    @Test
    void loadsStoredTokensWhenReloadEnablesPersistence() throws IOException {
        new AgentTokens(dir, persisted(Map.of())).set(AgentTokenType.AGENT, "stored");
        var tokens = new AgentTokens(dir, new AgentTokens.Config(Map.of(), false));
        tokens.set(AgentTokenType.DEFAULT, "temporary");

        tokens.reload(persisted(Map.of()));

        assertThat(tokens.secret(AgentTokenType.AGENT)).hasValue("stored");
        assertThat(tokens.secret(AgentTokenType.DEFAULT)).isEmpty();

        tokens.set(AgentTokenType.DNS, "new");
        tokens.reload(persisted(Map.of()));
        assertThat(tokens.secret(AgentTokenType.DNS)).hasValue("new");
        assertThat(new AgentTokens(dir, persisted(Map.of())).secret(AgentTokenType.AGENT))
                .hasValue("stored");
    }

    @Test
    void errorForMalformedFileDoesNotQuoteSecret() throws IOException {
        Files.writeString(dir.resolve("acl-tokens.json"), "{\"agent\": hush}");

        assertThatIOException()
                .isThrownBy(() -> new AgentTokens(dir, persisted(Map.of())))
                .withMessageContainingAll("acl-tokens.json", "expected a JSON object")
                .withMessageNotContaining("hush")
                .withNoCause();
    }

    @Test
    void nullInFileIsNotASecret() throws IOException {
        Files.writeString(dir.resolve("acl-tokens.json"), "{\"agent\": null}");

        assertThat(new AgentTokens(dir, persisted(Map.of())).secret(AgentTokenType.AGENT))
                .isEmpty();
    }

    private static AgentTokens.Config persisted(Map<AgentTokenType, String> secrets) {
        return new AgentTokens.Config(secrets, true);
    }
}
