package registry.cli;

/** Runs frequent commands in one JVM, which then writes the start-up cache of the commands. */
final class AotTrainingMain {
    private AotTrainingMain() {}

    /**
     * @param lines a command each, its words parted by blanks
     */
    public static void main(String[] lines) {
        for (String line : lines) {
            Main.run(line.split(" ", -1));
        }
    }
}
