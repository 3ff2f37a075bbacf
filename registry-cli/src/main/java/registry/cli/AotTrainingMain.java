package registry.cli;

import registry.common.cli.StandardOutput;
import registry.common.os.HostEnvironment;

/**
 * The training run for the JVM's ahead-of-time (AOT) cache, which speeds up CLI startup. It runs common commands in one
 * JVM, and the JVM then writes the cache.
 */
final class AotTrainingMain {
    private AotTrainingMain() {}

    /** Splits each argument at spaces and runs it as a command line. */
    public static void main(String[] lines) {
        // Main.main also sets the process name, replaces System.out, and calls System.exit after a failure. Repeat
        // these steps here to add the classes that they load to the AOT cache.
        HostEnvironment.setProcessName(Main.class);
        StandardOutput.install();
        for (String line : lines) {
            Main.run(line.split(" ", -1));
        }
        System.exit(0);
    }
}
