package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class OutputTailTest {
    @Test
    void keepsLastBytesRegardlessOfChunkSizes() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        for (int round = 0; round < 500; round++) {
            int limit = random.nextInt(1, 40);
            var outputTail = new OutputTail(limit);
            var all = new StringBuilder();
            for (int part = random.nextInt(8); part > 0; part--) {
                byte[] bytes = new byte[random.nextInt(60)];
                for (int i = 0; i < bytes.length; i++) {
                    bytes[i] = (byte) ('a' + random.nextInt(26));
                }
                outputTail.write(bytes, bytes.length);
                all.append(new String(bytes, StandardCharsets.US_ASCII));
            }
            String expected = all.substring(Math.max(0, all.length() - limit));
            assertThat(outputTail.text()).as("seed %d round %d", seed, round).isEqualTo(expected);
            assertThat(outputTail.total()).isEqualTo(all.length());
        }
    }

    @Test
    void dropsPartialLeadingCharacter() {
        var outputTail = new OutputTail(4);
        byte[] text = "xé€".getBytes(StandardCharsets.UTF_8);
        outputTail.write(text, text.length);

        assertThat(outputTail.text()).isEqualTo("€");
    }
}
