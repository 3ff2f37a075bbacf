package registry.it.haproxy;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/** One Patroni process and its PostgreSQL server, both from Debian's packages. */
final class PatroniMember implements AutoCloseable {
    private static final Path POSTGRES_VERSIONS = Path.of("/usr/lib/postgresql");

    private final Path directory;
    private final String address;
    private Process patroni;

    /**
     * Creates the member's directory and writes its Patroni configuration, without starting Patroni. All members use
     * the same ports on different loopback addresses.
     */
    PatroniMember(Path parent, String address, int port, int restPort, AgentProcess agent) throws IOException {
        this.directory = Files.createDirectory(parent.resolve(address));
        this.address = address;
        Files.writeString(directory.resolve("patroni.yaml"), """
                scope: postgres
                name: "%1$s"
                restapi: {listen: "%1$s:%3$d", connect_address: "%1$s:%3$d"}
                consul: {host: "%4$s", register_service: true, service_check_interval: 1s}
                watchdog: {mode: "off"}
                bootstrap:
                  dcs: {ttl: 20, loop_wait: 1, retry_timeout: 8, postgresql: {use_pg_rewind: true}}
                  initdb: [no-sync, data-checksums]
                postgresql:
                  listen: "%1$s:%2$d"
                  connect_address: "%1$s:%2$d"
                  data_dir: %5$s/data
                  pgpass: %5$s/pgpass
                  bin_dir: %6$s
                  authentication: {superuser: {username: postgres}, replication: {username: postgres}}
                  pg_hba: [host all all 127.0.0.0/8 trust, host replication all 127.0.0.0/8 trust]
                  parameters: {unix_socket_directories: "", fsync: "off", shared_buffers: 16MB, wal_keep_size: 256MB}
                """.formatted(
                        address, port, restPort, agent.http(), directory, binaries()));
    }

    private static Path binaries() throws IOException {
        try (Stream<Path> versions = Files.list(POSTGRES_VERSIONS)) {
            return versions.max(Comparator.naturalOrder()).orElseThrow().resolve("bin");
        }
    }

    String address() {
        return address;
    }

    void start() throws IOException {
        List<String> command = new ArrayList<>();
        if (System.getProperty("user.name").equals("root")) {
            // PostgreSQL cannot run as root, so run it in a user namespace that maps root to the user "nobody".
            command.addAll(List.of("unshare", "--user", "--map-user=65534", "--map-group=65534"));
        }
        command.addAll(List.of("patroni", directory.resolve("patroni.yaml").toString()));
        var builder = new ProcessBuilder(command).directory(directory.toFile()).redirectErrorStream(true);
        Launcher.removeConsulVariables(builder);
        patroni = builder.redirectOutput(
                        Redirect.appendTo(directory.resolve("log").toFile()))
                .start();
    }

    /** Kills only Patroni. PostgreSQL keeps running in its current role. */
    void killPatroni() {
        HaproxyEnvironment.kill(patroni);
    }

    /** Kills Patroni and PostgreSQL to simulate a host crash. */
    void kill() throws IOException {
        killPatroni();
        Path pidFile = directory.resolve("data/postmaster.pid");
        if (Files.exists(pidFile)) {
            ProcessHandle.of(Long.parseLong(Files.readAllLines(pidFile).getFirst()))
                    .filter(process -> process.info().commandLine().orElse("").contains(directory.toString()))
                    .ifPresent(postmaster -> {
                        List<ProcessHandle> children = postmaster.descendants().toList();
                        postmaster.destroyForcibly();
                        children.forEach(ProcessHandle::destroyForcibly);
                    });
        }
    }

    String logTail() throws IOException {
        String log = patroni == null ? "" : Files.readString(directory.resolve("log"));
        return "--- patroni " + address + ":\n" + log.substring(Math.max(0, log.length() - 3_000));
    }

    @Override
    public void close() throws IOException {
        if (patroni != null) {
            kill();
        }
    }
}
