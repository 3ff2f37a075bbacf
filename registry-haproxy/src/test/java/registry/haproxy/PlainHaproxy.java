package registry.haproxy;

import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** An HAProxy without the controller, which is the control in comparisons. */
final class PlainHaproxy implements AutoCloseable {
    private final Path directory;
    private final int maxConnections;
    private final Process master;
    private int version;

    /** Starts HAProxy with the given sections, which must not include {@code global}. */
    PlainHaproxy(Path directory, String sections) throws IOException {
        this(directory, 500, sections);
    }

    PlainHaproxy(Path directory, int maxConnections, String sections) throws IOException {
        this.directory = directory;
        this.maxConnections = maxConnections;
        master = new ProcessBuilder(
                        RealHaproxy.binary(),
                        "-W",
                        "-db",
                        "-S",
                        masterSocket().toString(),
                        "-f",
                        write(sections).toString())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("plain.log").toFile())
                .start();
        await().until(this::info, this::isCurrent);
    }

    long pid() {
        return master.pid();
    }

    void reload(String sections) throws IOException {
        write(sections);
        await().until(() -> {
            // HAProxy loses a request that closely follows another reload.
            RealHaproxy.send(masterSocket(), "reload");
            return isCurrent(await().until(this::info, info -> info.contains("Pid: ")));
        });
    }

    private Path write(String sections) throws IOException {
        String text = """
                global
                    description version %d
                    maxconn %d
                    localpeer local
                .if version_atleast(3.5)
                    chroot /
                .endif
                    stats socket %s/plain.sock level admin expose-fd listeners
                %s
                """.formatted(
                        ++version, maxConnections, directory, sections.replaceAll("stick-table .*", "$0 peers tables"));
        if (text.contains("peers tables")) {
            text += "peers tables\nbind %s/peer.sock\nserver local\n".formatted(directory);
        }
        return Files.writeString(directory.resolve("plain.cfg"), text);
    }

    private String info() {
        return RealHaproxy.send(masterSocket(), "@1 show info").orElse("");
    }

    private boolean isCurrent(String info) {
        return info.contains("description: version " + version + "\n");
    }

    private Path masterSocket() {
        return directory.resolve("plain-master.sock");
    }

    @Override
    public void close() {
        master.descendants().forEach(ProcessHandle::destroyForcibly);
        master.destroyForcibly();
    }
}
