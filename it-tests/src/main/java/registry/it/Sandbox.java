package registry.it;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;

/**
 * An isolated network and mount namespace. All ports are free, and writes to {@code /etc}, {@code /usr/local/bin} and
 * {@code /tmp} are not visible to the host. The network has a loopback interface and one private address. Requires
 * root, because a user namespace cannot change the files that the host's root owns.
 */
public final class Sandbox implements AutoCloseable {
    /** The sandbox's private IP address. */
    public static final String ADDRESS = "10.77.0.10";

    private static final String SETUP = """
            set -e
            mount -t tmpfs none "$1"
            for dir in /etc /usr/local/bin /tmp; do
                mkdir -p "$1/up$dir" "$1/work$dir"
                mount -t overlay overlay -o "lowerdir=$dir,upperdir=$1/up$dir,workdir=$1/work$dir" "$dir"
            done
            ip link set lo up
            ip link add eth0 type dummy 2>/dev/null || ip link add eth0 type veth peer name eth1
            ip addr add ADDRESS/24 dev eth0
            for link in eth0 eth1; do
                ip link set $link up 2>/dev/null || true
            done
            : >"$1/ready"
            echo ready
            exec sleep 3600
            """.replace("ADDRESS", ADDRESS);

    private final Process holder;
    private final Path directory;
    private final List<String> commandPrefix;

    private Sandbox(Process holder, Path directory, List<String> commandPrefix) {
        this.holder = holder;
        this.directory = directory;
        this.commandPrefix = commandPrefix;
    }

    /**
     * Creates a sandbox.
     *
     * @throws IOException if the host does not allow creating the namespaces or mounts
     */
    public static Sandbox open() throws IOException {
        Path directory = Files.createTempDirectory("registry-sandbox");
        Path outputFile = Files.createTempFile("registry-sandbox", ".log");
        var command = new ArrayList<>(List.of("unshare", "-n", "-m"));
        command.addAll(List.of("sh", "-c", SETUP, "sandbox", directory.toString()));
        Process holder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(outputFile.toFile())
                .start();
        Awaitility.await()
                .atMost(3, TimeUnit.MINUTES)
                .pollDelay(0, TimeUnit.MILLISECONDS)
                .pollInterval(20, TimeUnit.MILLISECONDS)
                .until(() -> !holder.isAlive() || Files.readString(outputFile).contains("ready"));
        String text = Files.readString(outputFile);
        Files.delete(outputFile);
        if (!holder.isAlive()) {
            Files.deleteIfExists(directory);
            throw new IOException("failed to create sandbox: " + text.strip());
        }
        var commandPrefix = List.of("nsenter", "-t", Long.toString(holder.pid()), "-n", "-m");
        return new Sandbox(holder, directory, commandPrefix);
    }

    /** Returns a prefix that runs a command in the sandbox without creating an extra process. */
    public List<String> commandPrefix() {
        return commandPrefix;
    }

    /** Runs a shell command in the sandbox and waits for it to exit. */
    public Launcher.Result sh(String line) {
        var command = new ArrayList<>(commandPrefix);
        command.addAll(List.of("sh", "-c", line));
        return Launcher.run(command, Map.of(), "");
    }

    /**
     * Starts a shell command in the sandbox without waiting for it. Its standard output and standard error go to
     * {@code output}.
     */
    public Process start(String line, Path output) throws IOException {
        var command = new ArrayList<>(commandPrefix);
        command.addAll(List.of("sh", "-c", "exec " + line));
        var builder = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile());
        Launcher.removeConsulVariables(builder);
        Launcher.addJavaOptions(builder);
        return builder.start();
    }

    @Override
    public void close() {
        try {
            holder.destroyForcibly().waitFor();
            Files.deleteIfExists(directory);
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException("failed to close the sandbox in " + directory, e);
        }
    }
}
