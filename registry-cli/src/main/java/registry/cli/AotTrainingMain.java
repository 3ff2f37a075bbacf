package registry.cli;

/** Runs common commands in one JVM, which then writes the AOT cache that speeds up CLI startup. */
final class AotTrainingMain {
    private AotTrainingMain() {}

    /** Runs each argument as a command line whose words are separated by spaces. */
    public static void main(String[] lines) {
        for (String line : lines) {
            Main.run(line.split(" ", -1));
        }
    }
}
