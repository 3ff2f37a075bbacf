package registry.haproxy.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.HaproxyMain;
import registry.haproxy.RealHaproxy;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Rendering;

@Tag("verify")
class ConfigTemplateTest {
    @Test
    void reportsErrorsWithLineNumbers() {
        String text = """
                @global
                @nothing
                @servers
                \u0007
                @global x
                listen http-in
                    bind :80{{range service "web"}}
                    @servers web
                    # {{end}}
                backend db
                    server srv1 10.0.0.1:80
                    @servers db
                """;
        assertThatThrownBy(() -> ConfigTemplate.of("/t", text))
                .hasMessageContaining("/t:2: @nothing is not one of")
                .hasMessageContaining("/t:3: @servers requires the key")
                .hasMessageContaining("/t:4: control characters are not allowed")
                .hasMessageContaining("/t:5: @global does not take an argument")
                .hasMessageContaining("/t:7: \"{{\" template syntax is not supported")
                .hasMessageContaining("/t:8: @servers web is in section \"listen http-in\"")
                .hasMessageContaining("/t:11: server names of the form srvN are reserved")
                .hasMessageNotContaining("/t:9");
    }

    @ParameterizedTest
    @CsvSource(
            quoteCharacter = '`',
            value = {
                "`global\n  daemon\n\ndefaults\n`,`global\n  daemon\n\n@global\ndefaults\n`",
                "`global\n.if 0\ndefaults\n.endif`,`global\n@global\n.if 0\ndefaults\n.endif`",
                "`global\n.if 0\n.endif\n.if 0\n.if 1\nring`,`global\n.if 0\n.endif\n@global\n.if 0\n.if 1\nring`",
                "`.if 1\nglobal\n  daemon\nlisten a\n.endif`,`.if 1\nglobal\n  daemon\n@global\nlisten a\n.endif`",
                "`listen a\n`,`global\n@global\nlisten a\n`",
                "`global # x\n  @global\n  daemon`,`global # x\n  @global\n  daemon`"
            })
    void addsMissingGlobalDirectiveAtEndOfGlobalSection(String text, String completed) {
        assertThat(ConfigTemplate.of("/t", text).text()).isEqualTo(completed);
    }

    @ParameterizedTest
    @CsvSource({"'# @frontends', '# @frontends\n@frontends'", "'@frontends # x', '@frontends # x'"})
    void addsFrontendsDirectiveUnlessItIsActive(String text, String completed) {
        assertThat(new ConfigTemplate(text).withServices(List.of()).text()).isEqualTo(completed);
    }

    @ParameterizedTest
    @ValueSource(strings = {"acl a path /büro", "acl a path \"/#büro\"", "acl a path '/#büro'", "acl a path /\\#büro"})
    void rejectsDirectiveThatIsNotUtf8(String line, @TempDir Path directory) throws IOException {
        Files.writeString(directory.resolve("t"), "frontend f\n" + line, StandardCharsets.ISO_8859_1);

        assertThatThrownBy(() -> readTemplate(directory)).hasMessageContaining("/t:2: the line is not valid UTF-8");
    }

    @Test
    void commentThatIsNotUtf8DoesNotChangeDirectives(@TempDir Path directory) throws IOException {
        String directive = "acl a path /büro\n";
        Path file = Files.writeString(
                directory.resolve("t"), "frontend f\nacl a path \"/'\" # für alle\n", StandardCharsets.ISO_8859_1);
        Files.writeString(file, directive, StandardOpenOption.APPEND);

        assertThat(readTemplate(directory).text()).contains(directive);
    }

    private static ConfigTemplate readTemplate(Path directory) {
        return ConfigReader.parse(directory.resolve("in.yaml"), "haproxy: {template: t}\nservices: {web: {}}")
                .haproxy()
                .generated()
                .template();
    }

    @Test
    void allowsSlotNamesInSectionWithoutServersDirective() {
        String text = """
                @global
                backend db
                    # @servers db
                    server srv1 10.0.0.1:80
                backend db2
                    @servers db2
                """;
        assertThat(ConfigTemplate.of("/t", text).serviceDirectives()).containsOnlyKeys("db2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"listen web", "backend web from a", "backend web\n  # @servers web"})
    void namesMissingServersDirective(String section, @TempDir Path directory) throws IOException {
        assertThatThrownBy(() -> readWithServiceWeb(directory, section))
                .hasMessageContainingAll("services.web", "add \"@servers web\" to that section");
        assertThat(readWithServiceWeb(directory, section + "\n  @servers web").services())
                .hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"frontend web", "defaults web", "backend web2", "# backend web"})
    void otherSectionsNeedNoServersDirective(String section, @TempDir Path directory) throws IOException {
        assertThat(readWithServiceWeb(directory, section).services()).hasSize(1);
    }

    private static ControllerConfig readWithServiceWeb(Path directory, String template) throws IOException {
        Files.writeString(directory.resolve("t"), template);
        return ConfigReader.parse(directory.resolve("in.yaml"), "{haproxy: {template: t}, services: {web: {}}}");
    }

    @Test
    void sectionInheritsNamedDefaults() {
        String text = """
                defaults a
                    mode http
                defaults b from a
                    balance first
                defaults c
                    mode tcp
                listen web from b # comment
                    bind :80
                backend db
                """;
        assertThat(ConfigTemplate.settings(text).get("web"))
                .contains("mode http", "balance first", "bind :80")
                .doesNotContain("tcp");
        assertThat(ConfigTemplate.settings(text).get("db")).contains("tcp").doesNotContain("http");
    }

    @Test
    void commentInSectionHeaderDoesNotSelectDefaults() {
        String text = "defaults\n mode http\nbackend web # moved from lb1\n";
        assertThat(ConfigTemplate.settings(text).get("web")).contains("mode http");
    }

    @Test
    void haproxyAcceptsRenderedTemplate(@TempDir Path directory) throws IOException {
        Files.writeString(directory.resolve("haproxy.tmpl"), """
                global
                    @global
                defaults
                    @defaults
                    mode http
                listen stats
                    bind 127.0.0.1:10099
                    stats enable
                    stats realm "${PATH}"
                @frontends
                @backend web
                backend db
                    mode tcp
                    @servers db
                """);
        Path configFile = Files.writeString(directory.resolve("in.yaml"), """
                        haproxy: {config: haproxy.cfg, template: haproxy.tmpl, binary: "%s"}
                        services:
                          web: {bind: "127.0.0.1:10098"}
                          db: {bind: "127.0.0.1:10097", mode: tcp}
                        """.formatted(RealHaproxy.binary()));
        assertThat(HaproxyMain.execute("check", "-config", configFile.toString()))
                .isZero();
        // A service that the template does not mention gets a generated backend.
        Files.writeString(configFile, Files.readString(configFile) + "  more: {bind: ':1'}\n");
        assertThat(HaproxyMain.execute("check", "-config", configFile.toString()))
                .isZero();
        var renderer = new ConfigRenderer(ConfigReader.read(configFile));
        assertThat(Rendering.render(renderer, 1, Map.of()).lines())
                .containsOnlyOnce("backend web", "backend db", "backend more");
    }
}
