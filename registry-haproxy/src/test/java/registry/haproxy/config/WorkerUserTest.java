package registry.haproxy.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WorkerUserTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            true  | external-check command /root/check
            true  | lua-load /etc/haproxy/a.lua
            true  | source 0.0.0.0 usesrc clientip
            true  | default-server namespace blue
            true  | server sorry /run/sorry.sock backup
            true  | server sorry unix@sorry.sock backup
            true  | server sorry "/run/sorry.sock" backup
            true  | log uxdg@/run/private.sock local0
            true  | source 10.0.0.1:512-1023
            true  | source 10.0.0.1 interface eth1
            true  | http-request set-mark 1
            true  | log /run/private.sock local0
            false | log /dev/log local0
            false | balance source
            false | source 10.0.0.1
            false | default-server source 10.0.0.1:20000-60000
            false | bind unix@/run/in.sock
            false | errorfile 503 /etc/haproxy/503.http
            false | retries 1 # no external-check here
            """)
    void recognizesLinesThatMayNeedRoot(boolean expected, String line) {
        for (String text : new String[] {
            "{services: {web: {backend: ['%s']}}}",
            "{services: {web: {}}, haproxy: {global: ['%s']}}",
            "{frontends: {f: {bind: ':80'}}, publish: [{tag: t, frontend: f, path: '/{name}', backend: ['%s']}]}"
        }) {
            ControllerConfig config = ConfigReader.parse(Path.of("in.yaml"), text.formatted(line));

            assertThat(WorkerUser.mayNeedRoot(config)).as(text).isEqualTo(expected);
        }
    }
}
