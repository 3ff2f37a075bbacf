package registry.common.os;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.stream.Stream;

/** What the launcher and the JVM have changed for this process alone. */
public final class HostEnvironment {
    private static final String KEPT = "REGISTRY_HOST_";

    private HostEnvironment() {}

    /**
     * Lets {@code pidof}, {@code ps} and others show the command that was called, with the
     * arguments of its main class, not Java with its options.
     */
    public static void takeName(Class<?> main) {
        String name = System.getProperty("registry.command", "java");
        try {
            Files.writeString(Path.of("/proc/self/comm"), name);
            String java = Files.readString(Path.of("/proc/self/cmdline"), ISO_8859_1);
            int at = java.indexOf(main.getName());
            if (at < 0) {
                return;
            }
            String command = name + java.substring(at + main.getName().length());
            String stat = Files.readString(Path.of("/proc/self/stat"), ISO_8859_1);
            // Source: proc(5), arg_start
            String start = stat.substring(stat.lastIndexOf(')') + 2).split(" ")[45];
            try (var memory = new RandomAccessFile("/proc/self/mem", "rw")) {
                memory.seek(Long.parseLong(start));
                String rest = "\0".repeat(java.length() - command.length());
                memory.write((command + rest).getBytes(ISO_8859_1));
            }
        } catch (IOException e) {
            // Only Linux has these files, and it may not let us write them.
        }
    }

    /** Gives a program the variables and limits as they were when the launcher was called. */
    public static ProcessBuilder restore(ProcessBuilder program) {
        Map<String, String> environment = program.environment();
        environment.remove("PWD"); // set by the launcher's shell
        Map.copyOf(environment)
                .forEach((name, value) -> {
                    if (name.startsWith(KEPT)) {
                        environment.remove(name);
                        String own = name.substring(KEPT.length());
                        if (value.isEmpty()) {
                            environment.remove(own);
                        } else {
                            environment.put(own, value);
                        }
                    }
                });
        String files = System.getProperty("registry.files", "");
        if (!files.isEmpty()) {
            var first = Stream.of("/bin/sh", "-c", "ulimit -Sn $0; unset PWD; exec \"$@\"", files);
            program.command(Stream.concat(first, program.command().stream()).toList());
        }
        return program;
    }
}
