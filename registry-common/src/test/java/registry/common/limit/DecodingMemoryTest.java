package registry.common.limit;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import registry.api.ApiException;

final class DecodingMemoryTest {
    private static byte[] emptyObjects(long count) {
        return ("[" + "{},".repeat((int) count) + "{}]").getBytes(UTF_8);
    }

    @Test
    void rejectsJsonThatWouldFillTheHeapWithoutDecodingIt() {
        byte[] json = emptyObjects(Runtime.getRuntime().maxMemory() / 160);

        assertThatThrownBy(() -> DecodingMemory.decode(json, _ -> "decoded"))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("raise the heap");
        assertThat(DecodingMemory.tree(emptyObjects(50_000)).size()).isEqualTo(50_001);
    }

    @Test
    void largeReservationsShareOneLimitThatSmallOnesIgnore() {
        try (var first = new DecodingMemory()) {
            assertThatThrownBy(() -> {
                        while (true) {
                            first.reserve(1 << 20);
                        }
                    })
                    .isInstanceOf(ApiException.class);

            assertThatThrownBy(() -> DecodingMemory.tree(emptyObjects(50_000))).isInstanceOf(ApiException.class);
            assertThat(DecodingMemory.tree(emptyObjects(1000)).size()).isEqualTo(1001);
        }
    }
}
