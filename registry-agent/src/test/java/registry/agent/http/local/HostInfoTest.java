package registry.agent.http.local;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HostInfoTest {
    @TempDir
    Path root;

    @Test
    void hostIdPrefersSourcesThatSurviveAReboot() throws IOException {
        write("proc/sys/kernel/random/boot_id", "11111111-1111-1111-1111-111111111111");
        write("etc/machine-id", "uninitialized");
        assertThat(HostInfo.hostId(root)).isEqualTo("11111111-1111-1111-1111-111111111111");

        write("etc/machine-id", "0123456789abcdef0123456789abcdef");
        assertThat(HostInfo.hostId(root)).isEqualTo("01234567-89ab-cdef-0123-456789abcdef");

        write("sys/class/dmi/id/product_uuid", "AAAAAAAA-BBBB-CCCC-DDDD-EEEEEEEEEEEE");
        assertThat(HostInfo.hostId(root)).isEqualTo("aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee");
    }

    private void write(String file, String line) throws IOException {
        Files.createDirectories(root.resolve(file).getParent());
        Files.writeString(root.resolve(file), line + "\n");
    }
}
