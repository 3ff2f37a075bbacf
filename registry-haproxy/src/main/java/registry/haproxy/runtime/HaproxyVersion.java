package registry.haproxy.runtime;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Versions of HAProxy, which decide what a configuration may say. */
public final class HaproxyVersion {
    /** The oldest that can be used. */
    public static final Version OLDEST = Version.parse("2.4");

    private static final Pattern TEXT = Pattern.compile("(?i)version:? (\\d+(\\.\\d+)+)");

    private HaproxyVersion() {}

    /** The first version that {@code text} names. */
    public static Optional<Version> parse(String text) {
        Matcher found = TEXT.matcher(text);
        return found.find() ? Optional.of(Version.parse(found.group(1))) : Optional.empty();
    }

    /** Asks the program; empty when it is not there, as when HAProxy has its own container. */
    public static Optional<Version> ofProgram(String binary) {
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
