package registry.common.os;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The way in which this JVM starts processes. The default runs the JDK's {@code jspawnhelper}, which fails once Java
 * has been updated on disk. Forking needs no helper, but stalls the JVM in proportion to its memory.
 *
 * <p>The JDK fixes the mechanism when it initializes {@code ProcessImpl}, at the first process start or call of
 * {@link System#getenv}. An agent can choose only after it has loaded its configuration, so code that runs earlier must
 * use {@link #earlyGetenv} instead. {@code JavaUpdateIT} detects violations.
 */
public final class LaunchMechanism {
    private LaunchMechanism() {}

    /** Selects {@code fork}, unless the user has chosen a mechanism or the JDK has already fixed it. */
    public static void preferFork() {
        System.getProperties().putIfAbsent("jdk.lang.Process.launchMechanism", "FORK");
    }

    /** Returns an environment variable, or empty if it is unset or {@code /proc} is unreadable. */
    public static Optional<String> earlyGetenv(String name) {
        try {
            String environment = new String(Files.readAllBytes(Path.of("/proc/self/environ")), UTF_8);
            String prefix = name + "=";
            return Stream.of(environment.split("\0"))
                    .filter(entry -> entry.startsWith(prefix))
                    .map(entry -> entry.substring(prefix.length()))
                    .findFirst();
        } catch (IOException unreadable) {
            return Optional.empty();
        }
    }
}
