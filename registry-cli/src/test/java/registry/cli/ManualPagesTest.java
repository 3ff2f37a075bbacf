package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ManualPagesTest {
    @Test
    void manualListsCommandsFlagsAndExamples() {
        assertThat(ManualPages.PAGES.manual())
                .startsWith(".TH REGISTRY 1 ")
                .contains(".SS \"kv get [options] [KEY_OR_PREFIX]\"\n")
                .contains(".TP\n.B \\-data\\-dir=<value>\n")
                .contains(".EX\nregistry kv get app/config/port\n")
                .containsOnlyOnce(".B \\-http\\-addr=<value>\n")
                .doesNotContainPattern("(?m)^[.'](?!TH|SH|SS|TP|PP|EX|EE|B |BR |I )");
    }
}
