package registry.haproxy.render;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.HaproxyVersion;

class HeldSelectorsTest {
    private static final String CONFIG = """
            frontends: {web: {bind: ":80"}, lan: {bind: ":81"}}
            services:
              a: {tags: v1, bind: ":82", backup: dc2, route: {frontend: web, hosts: a.org}}
              b: {route: {frontend: web, hosts: b.org}}
            """;

    private static ControllerConfig parse(String text) {
        return ConfigReader.parse(Path.of("/in.yaml"), text);
    }

    /** Each row replaces some text, and lists the backends that then hold a changed selector. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    a.org | a.org | ''
                    a.org | [a.org, www.a.org] | ''
                    a.org | www.a.org | a a-dc2
                    b.org | a.org, paths: /x | a a-dc2
                    b.org | "*.org", paths: /x | ''
                    web, hosts: b.org | lan, hosts: a.org, paths: /x | ''
                    :82 | :83 | a a-dc2
                    backup: dc2 | backup: b | ''
                    backup: dc2 | backup: dc2, balance: leastconn | ''
                    backup: dc2 | backup: dc2, check: {path: /ready} | a a-dc2
                    backup: dc2 | backup: dc2, server_tls: {ca: ca.pem} | a a-dc2
                    backup: dc2 | backup: dc2, server_options: ssl verify none | a a-dc2
                    backup: dc2 | backup: dc2, backend: default-server ssl verify none | a a-dc2
                    """)
    void holdsSelectorIfOldRoutesOrSettingsDoNotFitIt(String old, String edited, String held) {
        Structure running = new ConfigRenderer(parse(CONFIG), HaproxyVersion.MIN_SUPPORTED).structure(Map.of());
        String text = CONFIG.replace(old, edited);

        assertThat(HeldSelectors.of(running, parse(text).services())).isEmpty();
        assertThat(HeldSelectors.of(running, parse(text.replace("v1", "v2")).services()))
                .map(ServiceConfig::key)
                .containsExactly(held.isEmpty() ? new String[0] : held.split(" "));
    }
}
