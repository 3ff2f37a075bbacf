package registry.haproxy.runtime;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Detection of the HAProxy version, which determines the directives that a configuration can use.
 */
public final class HaproxyVersion {
    /** The oldest supported version. */
    public static final Version MIN_SUPPORTED = Version.parse("2.6");

    private static final Pattern VERSION_PATTERN =
            Pattern.compile("(?i)version:? (\\d+(\\.\\d+)+)");

    private HaproxyVersion() {}

    /**
     * Returns the first version in the output of {@code haproxy -v} or {@code show info}, or empty
     * if there is none.
     */
    public static Optional<Version> parse(String text) {
        Matcher found = VERSION_PATTERN.matcher(text);
        return found.find() ? Optional.of(Version.parse(found.group(1))) : Optional.empty();
    }

    /**
     * Runs {@code haproxy -v} and returns the version. Returns empty if the binary cannot be run,
     * as when HAProxy is in a separate container.
     */
    public static Optional<Version> ofBinary(String binary) {
        try {
            Process process = new ProcessBuilder(binary, "-v").redirectErrorStream(true).start();
            process.getOutputStream().close();
            return parse(
                    new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
