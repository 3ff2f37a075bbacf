package registry.server.state;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeysTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "0123456789ab-cdef-0123-4567-89abcdef",
                "01234567-89ab-cdef-0123-456789abcde",
                "01234567-89ab-cdef-0123-456789abcdef0",
                "01234567-89ab-cdef-0123-456789abcdeg",
                "01234567089ab-cdef-0123-456789abcdef"
            })
    void rejectsMalformedUuid(String id) {
        assertThat(Keys.isUuid(id)).isFalse();
        assertThat(Keys.isUuid("01234567-89ab-cdef-0123-456789ABCDEF")).isTrue();
    }
}
