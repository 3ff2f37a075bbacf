package registry.agent.http.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class LogStreamBufferTest {
    @Test
    void dropsAndCountsLinesWhenFull() throws InterruptedException {
        var lines = new LogStreamBuffer(true);
        lines.add("first\n");
        for (int n = 0; n < 600; n++) {
            lines.add("x".repeat(700) + "\n");
        }
        byte[] bytes = lines.take();
        assertThat(bytes).hasSizeLessThan(257 << 10);
        assertThat(new String(bytes, UTF_8))
                .startsWith("first\n")
                .contains("\"@level\":\"warn\"")
                .endsWith("\"count\":227}\n");
        lines.add("next\n");
        assertThat(lines.take()).asString(UTF_8).isEqualTo("next\n");
    }
}
