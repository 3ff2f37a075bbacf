package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Named.named;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.Base64;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.api.json.Json;
import registry.common.util.ByteArrays;

/**
 * Compares {@link Gzip} with the JDK's stream at the same level. JSON encodes byte arrays in Base64, like KV values.
 */
class GzipTest {
    private static final byte[] SETTINGS = IntStream.range(0, 5_000)
            .mapToObj(i -> "timeout." + i + " = 30s\n")
            .collect(joining())
            .getBytes(UTF_8);

    static Stream<Named<byte[]>> texts() {
        return Stream.of(
                named("settings", SETTINGS),
                named("PEM", Base64.getMimeEncoder().encode(random(60_000))),
                named("hex", HexFormat.of().formatHex(random(60_000)).getBytes(UTF_8)),
                named(
                        "tokens",
                        Json.write(IntStream.range(500, 600)
                                .mapToObj(GzipTest::random)
                                .toList())),
                named("ASCII", randomText(' ', '~')),
                named("Chinese", randomText('一', '鿿')));
    }

    @ParameterizedTest
    @MethodSource("texts")
    void compressesTextAsWellAsJdk(byte[] text) throws IOException {
        for (byte[] body : List.of(text, ByteArrays.of(text, SETTINGS), Json.write(List.of(text, SETTINGS, text)))) {
            assertThat(compressedSize(body)).isLessThanOrEqualTo(jdkSize(body));
        }
    }

    /** A chance match takes more bits than the characters that it replaces, so the size shows that none was used. */
    @Test
    void skipsSearchInRandomValue() throws IOException {
        byte[] body = Json.write(random(200_000));
        assertThat(compressedSize(body)).isLessThan(jdkSize(body) * 99 / 100);
    }

    @Test
    void resumesSearchAfterRandomValue() throws IOException {
        byte[] body = Json.write(List.of(random(200_000), SETTINGS));
        assertThat(compressedSize(body)).isLessThanOrEqualTo(jdkSize(body));
    }

    @Test
    void findsCopiesOfRandomValue() throws IOException {
        byte[] body = Json.write(Collections.nCopies(20, random(9_000)));
        assertThat(compressedSize(body)).isLessThanOrEqualTo(jdkSize(body));
    }

    @Test
    void preservesMixedContentForAnyWriteSizes() throws IOException {
        byte[] body = ByteArrays.of(Json.write(List.of(random(90_000), random(50_000))), random(70_000), SETTINGS);
        var sizes = new Random(1);
        for (int maxWrite : List.of(100, 5_000, 40_000, 200_000)) {
            var out = new ByteArrayOutputStream();
            try (var gzip = new Gzip.FastGzipStream(out)) {
                for (int from = 0; from < body.length; ) {
                    int count = Math.min(sizes.nextInt(maxWrite), body.length - from);
                    gzip.write(body, from, count);
                    from += count;
                }
            }
            assertThat(decompress(out.toByteArray())).isEqualTo(body);
        }
    }

    private static int compressedSize(byte[] body) throws IOException {
        byte[] compressed = new Gzip().compress(body);
        assertThat(decompress(compressed)).isEqualTo(body);
        return compressed.length;
    }

    private static byte[] decompress(byte[] compressed) throws IOException {
        try (var in = new GZIPInputStream(new ByteArrayInputStream(compressed))) {
            return in.readAllBytes();
        }
    }

    private static int jdkSize(byte[] body) throws IOException {
        var out = new ByteArrayOutputStream();
        try (var gzip = new GZIPOutputStream(out) {
            {
                def.setLevel(Gzip.LEVEL);
            }
        }) {
            gzip.write(body);
        }
        return out.size();
    }

    private static byte[] random(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }

    private static byte[] randomText(char first, char last) {
        int[] characters = new Random(1).ints(60_000, first, last + 1).toArray();
        return new String(characters, 0, characters.length).getBytes(UTF_8);
    }
}
