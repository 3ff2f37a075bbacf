package registry.common.encryption;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.os.DurableFiles;

class KeyringTest {
    private static final String ONE = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String TWO = "i0P+gFTkLPg0h53eNYjydg==";

    @TempDir
    private Path directory;

    private Keyring open(String configured) throws IOException {
        return Keyring.open(new Keyring.Config(configured, true, true, true, false, true, List.of()), file());
    }

    private Path file() {
        return directory.resolve("serf/local.keyring");
    }

    @Test
    void disablesEncryptionWithoutKey() throws IOException {
        assertThat(open("").isEnabled()).isFalse();
        assertThat(file()).doesNotExist();
    }

    @Test
    void startsUnencryptedWhenRequiredKeyIsMissing() throws IOException {
        var strict = new Keyring.Config("", true, true, true, true, true, List.of());
        assertThat(Keyring.open(strict, file()).isEnabled()).isFalse();
        open(ONE);
        assertThat(Keyring.open(strict, file()).isEnabled())
                .as("the keyring file alone supplies the key")
                .isTrue();
    }

    @Test
    void rotatedKeysSurviveRestartAndOverrideConfiguration() throws IOException {
        Keyring ring = open(ONE);
        ring.install(TWO);
        assertThat(open(ONE).keys()).containsExactly(ONE, TWO);
        ring.use(TWO);
        ring.remove(ONE);
        Keyring again = open(ONE);
        assertThat(again.keys()).containsExactly(TWO);
        assertThat(open("").keys())
                .as("the keyring file alone supplies the key")
                .containsExactly(TWO);
    }

    @Test
    void keyringFileIsReadableOnlyByOwner() throws IOException {
        open(ONE).install(TWO);
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file())))
                .isEqualTo("rw-------");
        assertThat(file().getParent()).isDirectoryNotContaining("glob:**.new");
    }

    @Test
    void invalidOperationsLeaveKeyringUnchanged() throws IOException {
        Keyring ring = open(ONE);
        assertThatThrownBy(() -> ring.use(TWO)).hasMessage("Requested key is not in the keyring");
        assertThatThrownBy(() -> ring.remove(ONE)).hasMessage("Removing the primary key is not allowed");
        assertThatThrownBy(() -> ring.install("AAAA")).hasMessage("key size must be 16, 24 or 32 bytes");
        assertThatThrownBy(() -> ring.install("?")).hasMessage("illegal base64 data");
        ring.remove(TWO);
        assertThat(open("").keys()).containsExactly(ONE);
    }

    @Test
    void doesNotInstallKeyWhenFileWriteFails() throws IOException {
        Keyring ring = open(ONE);
        DurableFiles.deleteTree(file().getParent());
        Files.writeString(file().getParent(), "in the way");
        assertThatThrownBy(() -> ring.install(TWO)).isInstanceOf(IOException.class);
        assertThat(ring.keys()).containsExactly(ONE);
    }

    @Test
    void reportsDamagedFileWithoutReplacingIt() throws IOException {
        Files.createDirectories(file().getParent());
        Files.writeString(file(), "[\"nonsense\"]");
        assertThatThrownBy(() -> open(ONE)).hasMessageContaining(file().toString());
        assertThat(file()).hasContent("[\"nonsense\"]");
    }

    @ParameterizedTest
    @ValueSource(strings = {"%s", "[%s]", "\"%s\""})
    void errorForMalformedFileDoesNotRevealKey(String format) throws IOException {
        Files.createDirectories(file().getParent());
        Files.writeString(file(), format.formatted(ONE));
        assertThatThrownBy(() -> open(ONE))
                .hasMessageNotContaining(ONE.substring(0, 8))
                .hasMessage("keyring \"%s\" is not readable: expected a JSON list of keys in double quotes", file())
                .hasNoCause();
    }

    @Test
    @SuppressWarnings("ObjectToString") // The test guards against a revealing toString.
    void toStringDoesNotRevealKey() {
        assertThat(GossipKey.of(ONE).toString()).doesNotContain(ONE.substring(0, 8));
    }

    @Test
    void correctedKeyReplacesFileUntilKeyIsConfirmed() throws IOException {
        open(TWO);
        assertThat(open("").keys()).as("encrypt is needed only once").containsExactly(TWO);
        Keyring corrected = open(ONE);
        assertThat(corrected.keys()).containsExactly(ONE);

        corrected.confirm();

        assertThat(open(TWO).keys()).containsExactly(ONE);
    }

    @Test
    void fileThatWasEditedTakesPrecedenceWithoutConfirmation() throws IOException {
        open(ONE);
        Files.writeString(file(), "[\"" + TWO + "\"]");
        assertThat(open(ONE).keys()).containsExactly(TWO);
    }
}
