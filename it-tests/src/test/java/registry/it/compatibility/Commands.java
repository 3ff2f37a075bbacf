package registry.it.compatibility;

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Runs {@code registry} commands sequentially in one JVM that has the packaged classes on its class path. Each input
 * line is a JSON array {@code [arguments, environment, stdin]}, and each output line is a JSON array {@code [exit code,
 * stdout, stderr]}.
 */
final class Commands {
    private Commands() {}

    public static void main(String[] args) throws Exception {
        Constructor<?> terminal =
                Class.forName("registry.cli.terminal.Terminal").getDeclaredConstructors()[0];
        Constructor<?> program = Class.forName("registry.cli.Main").getDeclaredConstructors()[0];
        Method run = program.getDeclaringClass().getDeclaredMethod("run", List.class);
        terminal.setAccessible(true);
        program.setAccessible(true);
        run.setAccessible(true);
        var json = new ObjectMapper();
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            JsonNode command = json.readTree(line);
            var out = new ByteArrayOutputStream();
            var err = new ByteArrayOutputStream();
            Object streams = terminal.newInstance(
                    new ByteArrayInputStream(command.get(2).asString().getBytes(StandardCharsets.UTF_8)),
                    new PrintStream(out, true, StandardCharsets.UTF_8),
                    new PrintStream(err, true, StandardCharsets.UTF_8),
                    json.convertValue(command.get(1), Map.class),
                    /* isOutTty */ false,
                    /* isErrTty */ false);
            Object exit =
                    run.invoke(program.newInstance(streams, "consul"), json.convertValue(command.get(0), List.class));
            System.out.println(json.writeValueAsString(
                    List.of(exit, out.toString(StandardCharsets.UTF_8), err.toString(StandardCharsets.UTF_8))));
        }
    }
}
