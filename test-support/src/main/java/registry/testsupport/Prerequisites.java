package registry.testsupport;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.commons.support.AnnotationSupport;
import org.opentest4j.TestAbortedException;

/**
 * Checks that skip a test if the host lacks a program or a privilege. With {@code CI=true}, they fail the test instead.
 */
public final class Prerequisites {
    private Prerequisites() {}

    /** Returns the exception that skips the test, or fails it in CI. */
    public static RuntimeException unmet(String reason) {
        return "true".equals(System.getenv("CI"))
                ? new IllegalStateException("cannot skip a test with CI=true: " + reason)
                : new TestAbortedException(reason);
    }

    /** Throws {@link #unmet} if the condition is false. */
    public static void require(boolean condition, String reason) {
        if (!condition) {
            throw unmet(reason);
        }
    }

    /** Requires each program, which is a command on the {@code PATH} or an absolute path. */
    public static void requirePrograms(String... programs) {
        for (String program : programs) {
            boolean installed = Stream.of(System.getenv("PATH").split(":", -1))
                    .anyMatch(directory -> Files.isExecutable(Path.of(directory).resolve(program)));
            require(installed, program + " is not installed; see dev/install/test-programs.sh");
        }
    }

    /** The implementation of {@link RequiresPrograms}. */
    static final class Condition implements ExecutionCondition {
        @Override
        public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
            try {
                AnnotationSupport.findAnnotation(context.getElement(), RequiresPrograms.class)
                        .ifPresent(programs -> requirePrograms(programs.value()));
                return ConditionEvaluationResult.enabled("no program is missing");
            } catch (TestAbortedException e) {
                return ConditionEvaluationResult.disabled(e.getMessage());
            }
        }
    }
}
