package registry.server.snapshot;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchIOException;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Test;
import registry.common.util.Sha256;
import registry.server.RandomWrites;
import registry.server.TestServer;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.state.StateCodec;

/** Tests the verification of archives whose checksum is correct. */
class SnapshotArchiveTest {
    private static final int CHECKSUM_BYTES = 32;

    @Test
    void verifyRejectsExactlyTheArchivesThatCannotBeLoaded() throws IOException {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        byte[] content = randomContent(random);
        assertThat(verify(seal(content))).isEqualTo(SnapshotArchive.inspect(new ByteArrayInputStream(seal(content))));
        int rounds = 300;
        int rejected = 0;
        for (int round = 0; round < rounds; round++) {
            byte[] changed = content.clone();
            changed[random.nextInt(changed.length)] ^= (byte) (1 << random.nextInt(7));
            byte[] archive = seal(changed);

            IOException loadError =
                    catchIOException(() -> SnapshotArchive.read(new ByteArrayInputStream(archive), Fsm.TABLES));
            IOException verifyError = catchIOException(() -> verify(archive, Integer.MAX_VALUE));

            assertThat(verifyError == null)
                    .as("seed %d, round %d: %s, %s", seed, round, loadError, verifyError)
                    .isEqualTo(loadError == null);
            rejected += verifyError == null ? 0 : 1;
        }
        assertThat(rejected).isStrictlyBetween(0, rounds);
    }

    @Test
    void verifyNamesTheRowThatCannotBeDecoded() throws IOException {
        try (var test = new TestServer()) {
            test.put("a", "1");
            test.put("b", "2");
            String content = new String(content(test), ISO_8859_1);
            byte[] archive = seal(content.replace(":\"b\"", ":[{}").getBytes(ISO_8859_1));

            assertThatThrownBy(() -> verify(archive)).hasMessageContaining("table kvs, row 2: ");
        }
    }

    @Test
    void verifyRejectsAFeatureLevelThatIsNotSupported() throws IOException {
        try (var test = new TestServer()) {
            byte[] archive = seal(content(test));

            assertThatThrownBy(() -> verify(archive, 0)).hasMessageContaining("requires feature level 1");
        }
    }

    private static SnapshotArchive.Contents verify(byte[] archive) throws IOException {
        return verify(archive, Features.SUPPORTED_LEVEL);
    }

    private static SnapshotArchive.Contents verify(byte[] archive, int level) throws IOException {
        return SnapshotArchive.verify(new ByteArrayInputStream(archive), Fsm.TABLES, level);
    }

    private static byte[] randomContent(SplittableRandom random) throws IOException {
        try (var test = new TestServer()) {
            for (int i = 0; i < 100; i++) {
                RandomWrites.writeOne(test, random);
            }
            return content(test);
        }
    }

    /** Returns the uncompressed archive of a server's state, without the checksum. */
    private static byte[] content(TestServer test) throws IOException {
        var state = new ByteArrayOutputStream();
        test.consensus.applier().snapshot().writeTo(state);
        var encoded = new ByteArrayInputStream(state.toByteArray());
        byte[] archive = Archives.of(new StateCodec(Fsm.TABLES).read(encoded), Fsm.TABLES);
        byte[] plain = new GZIPInputStream(new ByteArrayInputStream(archive)).readAllBytes();
        return Arrays.copyOf(plain, plain.length - CHECKSUM_BYTES);
    }

    /** Appends the correct checksum and compresses the result. */
    private static byte[] seal(byte[] content) throws IOException {

        var archive = new ByteArrayOutputStream();
        try (var gzip = new GZIPOutputStream(archive)) {
            gzip.write(content);
            gzip.write(Sha256.newDigest().digest(content));
        }
        return archive.toByteArray();
    }
}
