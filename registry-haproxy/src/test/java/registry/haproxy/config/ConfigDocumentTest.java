package registry.haproxy.config;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class ConfigDocumentTest {
    /** Parsing the file once for each of these errors would take hours. */
    @Test
    @Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void findsLinesOfManyErrorsInOnePass() {
        String services = IntStream.range(0, 20_000)
                .mapToObj("  s%d: {tags: *tags}\n"::formatted)
                .collect(Collectors.joining());
        var document = new ConfigDocument(Path.of("in.yaml"), "services:\n  a: {tags: &tags [a]}\n" + services);

        assertThatThrownBy(document::read)
                .hasMessageContainingAll("in.yaml:3: services.s0.tags: ", "in.yaml:20002: services.s19999.tags: ");
    }
}
