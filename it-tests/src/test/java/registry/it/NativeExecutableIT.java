package registry.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests behavior that only the native executable has. */
@Tag("native")
final class NativeExecutableIT {
    private static final String EXECUTABLE = Launcher.home() + "/runtime/bin/registry";

    @Test
    void runsWithAesAndClmul() {
        Launcher.Result result = generateKeyOn("Westmere");
        assertThat(result.out()).as(result.err()).matches("[A-Za-z0-9+/]{43}=\n");
    }

    @Test
    void namesTheRequiredInstructionsOnAnOlderCpu() {
        Launcher.Result result = generateKeyOn("Nehalem");
        assertThat(result.exit()).isEqualTo(1);
        assertThat(result.err()).contains("CPU features", "AES", "CLMUL");
    }

    /** Java threads would keep serving requests while a destructor runs. */
    @Test
    void exitsWithoutRunningDestructors(@TempDir Path directory) {
        String script =
                "cc -shared -fPIC -xc -o \"$0\" - && LD_PRELOAD=$0 exec \"$1\" -cp '' registry.cli.Main keygen";
        String library =
                "#include <unistd.h>\n__attribute__((destructor)) void end() { _exit(9); }";
        var command = List.of("sh", "-c", script, directory + "/library.so", EXECUTABLE);
        Launcher.Result result = Launcher.run(command, Map.of(), library);
        assertThat(result.exit()).as(result.err()).isZero();
    }

    /** Uses an emulated CPU. Westmere and Nehalem are both x86-64-v2, and neither has AVX. */
    private static Launcher.Result generateKeyOn(String cpu) {
        String script = "qemu-x86_64 -cpu $0 \"$1\" -cp '' registry.cli.Main keygen";
        return Launcher.run(List.of("sh", "-c", script, cpu, EXECUTABLE), Map.of(), "");
    }
}
