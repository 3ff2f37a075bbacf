package registry.common.os;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TextFilesTest {
    private static final String TEXT = "# first\r\nname = \"Büro \ufffd\"\n";

    @Test
    void removesOnlyByteOrderMark(@TempDir Path directory) throws IOException {
        for (String variant : List.of(TEXT, "\ufeff" + TEXT)) {
            assertThat(TextFiles.read(Files.writeString(directory.resolve("file"), variant)))
                    .isEqualTo(TEXT);
        }
        assertThat(TextFiles.read(Files.writeString(directory.resolve("empty"), "")))
                .isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"ISO-8859-1, 2", "UTF-16, 1", "x-UTF-16LE-BOM, 1"})
    void rejectsOtherEncodingWithFileAndLine(Charset charset, int line, @TempDir Path directory) throws IOException {
        Path file = Files.write(directory.resolve("file"), TEXT.getBytes(charset));

        assertThatThrownBy(() -> TextFiles.read(file))
                .hasMessage("%s: line %d is not valid UTF-8; save the file as UTF-8", file, line);
    }

    @Test
    void readsFileThatIsNotValidUtf8(@TempDir Path directory) throws IOException {
        Path hosts = Files.writeString(directory.resolve("hosts"), "# Büro\n127.0.0.1 web\n", ISO_8859_1);

        assertThat(TextFiles.lines(hosts)).hasSize(2).endsWith("127.0.0.1 web");
    }
}
