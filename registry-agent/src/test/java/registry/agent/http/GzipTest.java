package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.Collections;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;

class GzipTest {
    @Test
    void compressesBodyOnceForSeveralQueries() throws IOException {
        byte[] body = Json.write(Collections.nCopies(5_000, "passing"));
        var gzip = new Gzip();
        byte[] compressed = gzip.compress(body);

        assertThat(compressed).hasSizeLessThan(body.length / 10).isSameAs(gzip.compress(body));
        try (var in = new GZIPInputStream(new ByteArrayInputStream(compressed))) {
            assertThat(in.readAllBytes()).isEqualTo(body);
        }
    }
}
