package registry.api.json;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StringsTest {
    @Test
    void truncatesUtf8AtTheLastWholeCharacter() {
        String text = "aé€\uD83D\uDD25\uD83Dz€";
        for (int maxBytes = 0; maxBytes < 30; maxBytes++) {
            int end = text.length();
            while (text.substring(0, end).getBytes(UTF_8).length > maxBytes) {
                end = text.offsetByCodePoints(end, -1);
            }
            assertThat(Strings.truncateUtf8(text, maxBytes))
                    .as("%d bytes", maxBytes)
                    .isEqualTo(text.substring(0, end));
        }
    }
}
