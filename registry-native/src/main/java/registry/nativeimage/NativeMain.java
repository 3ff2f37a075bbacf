package registry.nativeimage;

import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.joran.JoranConfigurator;
import ch.qos.logback.core.joran.spi.JoranException;
import java.nio.file.Path;
import java.util.Arrays;
import org.graalvm.nativeimage.ProcessProperties;
import org.graalvm.nativeimage.RuntimeOptions;
import org.graalvm.nativeimage.VMRuntime;
import org.slf4j.LoggerFactory;
import registry.cli.Main;
import registry.common.os.SignalHandler;
import registry.haproxy.HaproxyMain;

/**
 * The entry point of the native executable. It accepts the command line that the launchers build for {@code java}, so
 * that both builds can share them:
 *
 * <pre>[OPTION...] -cp JAR MAIN_CLASS [ARGUMENT...]</pre>
 *
 * <p>It applies system properties and a few options for the heap, and ignores the JVM's other options and the jar. The
 * runtime's own parser is off, because it would also consume the options in {@code lock KEY java -Xmx1g}.
 */
public final class NativeMain {
    private static final String KEYTOOL = "sun.security.tools.keytool.Main";

    private NativeMain() {}

    public static void main(String[] line) throws ReflectiveOperationException, JoranException {
        int optionCount = Arrays.asList(line).indexOf("-cp");
        int mainClassIndex = optionCount + 2; // After "-cp JAR".
        if (optionCount < 0 || mainClassIndex >= line.length) {
            fail("this executable needs a launcher: run bin/registry or bin/registry-haproxy");
        }
        for (String option : Arrays.copyOf(line, optionCount)) {
            try {
                apply(option);
            } catch (IllegalArgumentException e) {
                fail("invalid option \"%s\" from REGISTRY_HEAP or REGISTRY_JAVA_OPTS: %s"
                        .formatted(option, e.getMessage()));
            }
        }
        // The directory in which `registry tls` looks for bin/keytool.
        Path runtime = Path.of(ProcessProperties.getExecutableName(), "../..").normalize();
        System.setProperty("java.home", runtime.toString());
        VMRuntime.initialize();
        // This signal ends neither a JVM nor Consul.
        SignalHandler.install("USR2", () -> {});

        String mainClass = line[mainClassIndex];
        String[] args = Arrays.copyOfRange(line, mainClassIndex + 1, line.length);
        switch (mainClass) {
            case "registry.cli.Main" -> {
                Main.main(args);
                System.exit(0); // Returning would bypass ImmediateHalt.
            }
            case "registry.haproxy.HaproxyMain" -> {
                loadLogbackXml();
                HaproxyMain.main(args);
            }
            // The JDK does not export this class, so javac would reject a direct call.
            case KEYTOOL ->
                Class.forName(KEYTOOL).getMethod("main", String[].class).invoke(null, (Object) args);
            default -> fail("unknown main class " + mainClass);
        }
    }

    private static void apply(String option) {
        String[] parts = (option.startsWith("-Xmx") ? "-Xmx=" + option.substring(4) : option).split("=", 2);
        String name = parts[0];
        String value = parts.length == 2 ? parts[1] : "";
        switch (name) {
            case "-Xmx" -> setSize("MaxHeapSize", value);
            case "-XX:MaxNewSize" -> setSize("MaxNewSize", value);
            case "-XX:MaxRAMPercentage" ->
                RuntimeOptions.set("MaximumHeapSizePercent", (int) Double.parseDouble(value));
            case "-XX:+ExitOnOutOfMemoryError" -> RuntimeOptions.set("ExitOnOutOfMemoryError", true);
            case "-Xlog:gc" -> RuntimeOptions.set("PrintGC", true);
            default -> {
                if (name.startsWith("-D")) {
                    InitialProperties.singleton().initializeProperty(name.substring(2), value);
                }
            }
        }
    }

    private static void setSize(String name, String size) {
        // A small number without a unit is a mistake, which the JVM also rejects.
        if (!size.matches("[1-9]([0-9]*[kKmMgGtT]|[0-9]{6,})")) {
            throw new IllegalArgumentException("expected a size such as 512m or 2g");
        }
        RuntimeOptions.set(name, RuntimeOptions.getDescriptor(name).convertValue(size));
    }

    /** Replaces the agent's log configuration, which Logback finds first on a shared class path. */
    private static void loadLogbackXml() throws JoranException {
        var context = (LoggerContext) LoggerFactory.getILoggerFactory();
        context.reset();
        var configurator = new JoranConfigurator();
        configurator.setContext(context);
        configurator.doConfigure(HaproxyMain.class.getResource("/logback.xml"));
    }

    private static void fail(String message) {
        System.err.println("registry: " + message);
        System.exit(1);
    }
}
