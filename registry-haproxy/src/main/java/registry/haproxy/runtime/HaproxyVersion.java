package registry.haproxy.runtime;

import java.io.File;
import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.OutputTail;
import registry.common.os.Subprocesses;

/** Detection of the HAProxy version, which determines the directives that a configuration can use. */
public final class HaproxyVersion {
    private static final Logger log = LoggerFactory.getLogger(HaproxyVersion.class);

    /** The oldest supported version. */
    public static final Version MIN_SUPPORTED = Version.parse("2.6");

    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(5);
    private static final int MAX_OUTPUT_BYTES = 64 << 10;
    private static final Pattern VERSION_PATTERN = Pattern.compile("(?i)version:? (\\d+(\\.\\d+)+)");

    private HaproxyVersion() {}

    /**
     * Returns the first version in the output of {@code haproxy -v} or {@code show info}, or empty if there is none.
     */
    public static Optional<Version> parse(String text) {
        Matcher found = VERSION_PATTERN.matcher(text);
        return found.find() ? Optional.of(Version.parse(found.group(1))) : Optional.empty();
    }

    /**
     * Runs {@code haproxy -v} and returns the version. Returns empty if the command times out, or if the binary cannot
     * be run, as when HAProxy is in a separate container.
     */
    public static Optional<Version> ofBinary(String binary) {
        List<String> args = List.of(binary, "-v");
        ProcessBuilder command = new ProcessBuilder(args).redirectInput(new File("/dev/null"));
        var output = new OutputTail(MAX_OUTPUT_BYTES);
        try {
            if (Subprocesses.run(args, command, QUERY_TIMEOUT, output).isPresent()) {
                return parse(output.text());
            }
            log.warn("haproxy -v timed out: binary={}", binary);
            return Optional.empty();
        } catch (IOException e) {
            return Optional.empty();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Optional.empty();
        }
    }
}
