package registry.common.os;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TextFilesTest {
    @Test
    void readsFileThatIsNotValidUtf8(@TempDir Path directory) throws IOException {
        Path hosts = Files.writeString(directory.resolve("hosts"), "# Büro\n127.0.0.1 web\n", ISO_8859_1);

        assertThat(TextFiles.lines(hosts)).hasSize(2).endsWith("127.0.0.1 web");
    }
}
