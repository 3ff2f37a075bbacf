package registry.testsupport;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

@Tag("verify")
final class PrerequisitesTest {
    @ParameterizedTest
    @CsvSource({"true, true, passed=2 failed=0", "false, '', passed=0 failed=0", "false, true, passed=0 failed=2"})
    void missingProgramSkipsTestExceptInCi(boolean installed, String ci, String expected, @TempDir Path bin)
            throws IOException {
        if (installed) {
            Files.createSymbolicLink(bin.resolve("sh"), Path.of("/bin/sh"));
        }
        var builder = new ProcessBuilder(
                System.getProperty("java.home") + "/bin/java",
                "-cp",
                System.getProperty("java.class.path"),
                Example.class.getName());
        builder.environment().put("PATH", bin.toString());
        builder.environment().put("CI", ci);

        assertThat(builder.redirectErrorStream(true).start().getInputStream())
                .asString(UTF_8)
                .contains(expected);
    }

    /** Tests that run in a JVM of their own, which can have a different environment. */
    static final class Example {
        @Test
        @RequiresPrograms({"/bin/sh", "sh"})
        void declaresPrograms() {}

        @Test
        void checksPrograms() {
            Prerequisites.requirePrograms("/bin/sh", "sh");
        }

        public static void main(String[] args) {
            var listener = new SummaryGeneratingListener();
            var request = LauncherDiscoveryRequestBuilder.request().selectors(selectClass(Example.class));
            LauncherFactory.create().execute(request.build(), listener);
            var summary = listener.getSummary();
            System.out.printf("passed=%d failed=%d%n", summary.getTestsSucceededCount(), summary.getTestsFailedCount());
        }
    }
}
