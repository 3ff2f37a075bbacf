package registry.common.encryption;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.util.List;
import org.junit.jupiter.api.Test;

class EncryptedInputTest {
    @Test
    void rejectsModifiedOrReorderedFrames() throws Exception {
        var out = new ByteArrayOutputStream();
        var key = GossipKey.of("i0P+gFTkLPg0h53eNYjydg==").derive("test", new byte[0]);
        try (var sealed = new EncryptedOutput(out, key)) {
            sealed.write("hello".getBytes(US_ASCII));
            sealed.flush();
            sealed.write("again".getBytes(US_ASCII));
            sealed.flush();
        }
        byte[] frames = out.toByteArray();
        int frame = frames.length / 2;
        byte[] swapped = new byte[frames.length];
        System.arraycopy(frames, frame, swapped, 0, frame);
        System.arraycopy(frames, 0, swapped, frame, frame);
        byte[] forged = frames.clone();
        forged[5] ^= 1;
        for (byte[] bad : List.of(swapped, forged)) {
            var in = new EncryptedInput(new ByteArrayInputStream(bad), key);
            assertThatThrownBy(in::readAllBytes).hasMessage("encrypted frame failed authentication");
        }
    }
}
