package registry.nativeimage;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.oracle.svm.core.annotate.Alias;
import com.oracle.svm.core.annotate.Substitute;
import com.oracle.svm.core.annotate.TargetClass;
import java.io.FileOutputStream;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Appends each access that lacks metadata to the file in the system property {@code
 * registry.missingMetadata}, which {@code make native-test} sets. With or without that property,
 * the access then has the same result as without {@code --exact-reachability-metadata}.
 *
 * <p>GraalVM's own reporting modes do not suit an executable that is both tested and shipped. They
 * either turn a library's probe for an optional class into an error, or write to standard output.
 */
@TargetClass(className = "com.oracle.svm.core.MissingRegistrationUtils")
final class MissingMetadata {
    @Alias
    @SuppressWarnings("NullAway") // The target class initializes the field.
    static ThreadLocal<Boolean> missingRegistrationErrorsSuspended;

    @Substitute
    static void report(Error error, @Nullable StackTraceElement caller) {
        String file = System.getProperty("registry.missingMetadata");
        if (file == null || missingRegistrationErrorsSuspended.get()) {
            return;
        }
        String line = error.toString().replace('\n', ' ') + " Caller: " + caller + "\n";
        try (var out = new FileOutputStream(file, true)) {
            out.write(line.getBytes(UTF_8));
        } catch (IOException e) {
            // Fail the test instead of losing the report.
            System.err.print(e + ": " + line);
            Runtime.getRuntime().halt(1);
        }
    }
}
