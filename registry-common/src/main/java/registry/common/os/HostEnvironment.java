package registry.common.os;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Undoes side effects of the launcher script and the JVM. This class restores the process name, and gives child
 * processes the original environment and open file limit.
 */
public final class HostEnvironment {
    /** The prefix of the variables that {@code for_java} in {@code launcher.sh} saves as "=VALUE", or "" if unset. */
    private static final String SAVED_VARIABLE_PREFIX = "_registry_saved_";

    private HostEnvironment() {}

    /**
     * Changes the process name and command line, so that {@code ps} and {@code pidof} show the launcher's name, path
     * and arguments instead of the JVM's.
     */
    public static void setProcessName(Class<?> main) {
        String name = System.getProperty("registry.command", "java");
        try {
            Files.writeString(Path.of("/proc/self/comm"), name);
            String java = Files.readString(Path.of("/proc/self/cmdline"), ISO_8859_1);
            int mainClassOffset = java.indexOf(main.getName());
            if (mainClassOffset < 0) {
                return;
            }
            byte[] path = System.getProperty("registry.launcher", name).getBytes(UTF_8);
            String command = new String(path, ISO_8859_1)
                    + java.substring(mainClassOffset + main.getName().length());
            long start = ProcessStat.in(Path.of("/proc/self")).orElseThrow().commandLineAddress();
            try (var memory = new RandomAccessFile("/proc/self/mem", "rw")) {
                memory.seek(start);
                String rest = "\0".repeat(java.length() - command.length());
                memory.write((command + rest).getBytes(ISO_8859_1));
            }
        } catch (IOException | RuntimeException e) {
            // Changing the name is best effort. The files in /proc may not be writable, and an
            // emulator provides only some of their fields.
        }
    }

    /**
     * Configures a child process to use the original environment and open file limit. These are the values from before
     * the launcher script and the JVM changed them.
     */
    public static ProcessBuilder restore(ProcessBuilder process) {
        Map<String, String> environment = process.environment();
        environment.remove("PWD"); // PWD was added by the launcher's shell.
        System.getenv().forEach((name, value) -> {
            if (name.startsWith(SAVED_VARIABLE_PREFIX)) {
                environment.remove(name);
                String originalName = name.substring(SAVED_VARIABLE_PREFIX.length());
                if (value.isEmpty()) {
                    environment.remove(originalName);
                } else {
                    environment.put(originalName, value.substring("=".length()));
                }
            }
        });
        String files = System.getProperty("registry.files", "");
        if (!files.isEmpty()) {
            var first = Stream.of("/bin/sh", "-c", "ulimit -Sn $0; unset PWD; exec \"$@\"", files);
            process.command(Stream.concat(first, process.command().stream()).toList());
        }
        return process;
    }

    /** Returns an ID that changes when the host reboots, or empty if there is none. */
    public static Optional<String> bootId() {
        return kernelValue("random/boot_id");
    }

    /** Returns the name of this host without a DNS lookup, or an empty string if it is unknown. */
    public static String hostName() {
        return kernelValue("hostname").orElse("");
    }

    private static Optional<String> kernelValue(String name) {
        return TextFiles.lines(Path.of("/proc/sys/kernel", name)).stream()
                .map(String::strip)
                .filter(value -> !value.isEmpty())
                .findFirst();
    }
}
