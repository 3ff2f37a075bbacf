package registry.haproxy.render;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.render.CheckPolicy.Admission;

class CheckPolicyTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    {}                    | backend web; mode http                           | ''                   | IMMEDIATE
                    {}                    | backend web; mode http; option httpchk GET /     | timeout check 2000ms | AFTER_CHECK_UNLESS_ALONE
                    {}                    | option httpchk; listen web                       | timeout check 2000ms | AFTER_CHECK
                    {}                    | listen web; option pgsql-check user x            | timeout check 2000ms | AFTER_CHECK
                    {}                    | listen web; # option httpchk                     | ''                   | IMMEDIATE
                    {}                    | timeout  check 9s; listen web; option httpchk    | ''                   | AFTER_CHECK
                    {}                    | default-server inter 5s; listen web; option httpchk | timeout check 5000ms | AFTER_CHECK
                    {timeout: 1s}         | listen web; option httpchk                       | timeout check 1000ms | AFTER_CHECK
                    {}                    | listen web; default-server ssl verify none       | ''                   | AFTER_CHECK_UNLESS_ALONE
                    {}                    | default-server ssl; listen web; default-server no-ssl | ''      | IMMEDIATE
                    {type: none}          | listen web; option httpchk                       | ''                   | IMMEDIATE
                    {path: /up, host: h}  | listen web                                       | option httpchk; http-check send meth GET uri '/up' ver HTTP/1.1 hdr Host h; http-check expect status 200-399; timeout check 2000ms | AFTER_CHECK
                    """)
    void addsOnlyTheDirectivesThatTheSectionLacks(
            String check, String section, String directives, Admission admission) {
        CheckPolicy policy = policy(check, section);
        assertThat(String.join("; ", policy.directives())).isEqualTo(directives);
        assertThat(policy.admission()).isEqualTo(admission);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    {}             | ''                      | check inter 500ms fastinter 100ms fall 5 rise 2
                    {}             | ssl verify none         | check inter 2000ms fastinter 100ms downinter 1000ms fall 5 rise 2
                    {}             | inter 3s                | check fastinter 1000ms downinter 1000ms
                    {path: /}      | inter 10s               | check fastinter 1000ms downinter 1000ms
                    {path: /}      | inter 3s fastinter 2s downinter 9s | check
                    {}             | ; @servers web; default-server inter 3s | check inter 500ms fastinter 100ms fall 5 rise 2
                    {}             | fall 9                  | check inter 500ms fastinter 100ms rise 2
                    {interval: 1s} | inter 3s fall 3         | check inter 1000ms fastinter 1000ms
                    {rise: 1}      | inter 3s slowstart 60s  | check fastinter 1000ms downinter 1000ms rise 2
                    """)
    void defaultsDoNotOverrideDefaultServer(String check, String defaultServer, String options) {
        assertThat(policy(check, "listen web; default-server " + defaultServer).serverOptions())
                .isEqualTo(" " + options);
    }

    @ParameterizedTest
    @CsvSource({"check, true", "check no-check, false", "check no-check agent-check, true"})
    void serverWithoutGeneratedCheckIsCheckedIfLastOptionSaysSo(String options, boolean isChecked) {
        assertThat(policy("{type: none}", "listen web; default-server " + options)
                        .isChecked())
                .isEqualTo(isChecked);
    }

    @ParameterizedTest
    @CsvSource({"check, 2", "inter 9s inter 300 agent-inter 1m downinter 1s, 1", "inter 1m fastinter 1s, 60"})
    void longestIntervalConsidersEveryStateOfServer(String options, int seconds) {
        assertThat(CheckPolicy.longestInterval(" " + options)).hasSeconds(seconds);
    }

    private static CheckPolicy policy(String check, String section) {
        String yaml = "services: {web: {bind: ':80', check: " + check + "}}";
        return CheckPolicy.of(
                ConfigReader.parse(Path.of("/in.yaml"), yaml).services().getFirst(),
                BackendSection.of(section.replace(";", "\n")),
                /* isGenerated= */ false,
                /* startsAsBackup= */ false);
    }
}
