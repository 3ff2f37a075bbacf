package registry.cli.acl;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.cli.CommandLine;

class AuthMethodCommandsTest {
    private static final String RULE =
            "{\"ID\":\"ab12\",\"AuthMethod\":\"m\",\"Selector\":\"a in value\",\"BindType\":\"role\",\"BindName\":\"r\"}";

    @TempDir
    private Path dir;

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    @Test
    void createsAuthMethodFromFlags() {
        line.on("PUT /v1/acl/auth-method", 200, "{\"Name\":\"m\",\"Type\":\"jwt\",\"CreateIndex\":3}");

        var result = line.run("acl", "auth-method", "create", "-name=m", "-type=jwt", "-config={\"JWKSURL\":\"u\"}");

        assertThat(result.out()).isEqualTo("Name:          m\nType:          jwt\n");
        assertThat(line.requests())
                .containsExactly(
                        "PUT /v1/acl/auth-method {\"Name\":\"m\",\"Type\":\"jwt\",\"Config\":{\"JWKSURL\":\"u\"}}");
    }

    @Test
    void updateOfBindingRuleKeepsFieldsThatAreNotGiven() {
        line.on("GET /v1/acl/binding-rules", 200, "[" + RULE + "]")
                .on("GET /v1/acl/binding-rule/ab12", 200, RULE)
                .on("PUT /v1/acl/binding-rule/ab12", 200, RULE);

        line.run("acl", "binding-rule", "update", "-id=ab", "-bind-name=other");

        assertThat(line.requests()).endsWith("PUT /v1/acl/binding-rule/ab12 " + RULE.replace("\"r\"", "\"other\""));
    }

    @Test
    void loginWritesSecretToPrivateFile() throws IOException {
        line.on("POST /v1/acl/login", 200, "{\"SecretID\":\"secret\"}");
        Path jwt = Files.writeString(dir.resolve("jwt"), "a.b.c\n");
        Path sink = dir.resolve("token");

        var result =
                line.run("login", "-method=m", "-bearer-token-file=" + jwt, "-token-sink-file=" + sink, "-meta=k=v");

        assertThat(result.out() + result.err()).isEmpty();
        assertThat(line.requests()).singleElement().asString().contains("\"BearerToken\":\"a.b.c\"", "{\"k\":\"v\"}");
        assertThat(sink).hasContent("secret");
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(sink)))
                .isEqualTo("rw-------");
    }
}
