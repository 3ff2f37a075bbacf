package registry.nativeimage;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.oracle.svm.core.annotate.Alias;
import com.oracle.svm.core.annotate.Substitute;
import com.oracle.svm.core.annotate.TargetClass;
import java.io.FileOutputStream;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Appends each access that lacks metadata to the file in the system property {@code registry.missingMetadata}, which
 * {@code make native-test} sets.
 *
 * <p>With or without that property, a lookup then fails as if the class, member or resource did not exist. There is no
 * such fallback for using a member that a lookup has found: registering a type makes its members visible, but GraalVM
 * throws an {@link Error} when code reads or calls one that is not registered itself. Unregistered proxies, array types
 * and C calls also throw an error.
 *
 * <p>GraalVM's own reporting modes do not suit an executable that is both tested and shipped. They either turn a
 * library's probe for an optional class into an error, or write to standard output.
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
