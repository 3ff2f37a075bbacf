package registry.haproxy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import registry.common.cli.StandardOutput;
import registry.common.os.HostEnvironment;
import registry.common.os.Signal;
import registry.haproxy.runtime.Worker;

/**
 * The training run for the JVM's ahead-of-time (AOT) cache, which speeds up the short commands. A build host may lack
 * HAProxy, so the commands read sample files instead of those of a running controller.
 */
final class AotTrainingMain {
    private static final String CONFIG = """
            agents: [http://127.0.0.1:8500]
            data_dir: .
            haproxy:
              config: haproxy.cfg
              socket: /dev/null/admin.sock
              global: [log /dev/log local0]
            frontends:
              public: {bind: "127.0.0.1:80"}
            services:
              web:
                route: {frontend: public, hosts: [example.com]}
                check: {path: /health}
              db: {bind: "127.0.0.1:5432", mode: tcp}
            """;

    private static final String REPORT = """
            {"pid": 1, "inSync": true, "reportedAt": "2026-01-01T00:00:00.000Z", "services": [{"key": "web",
             "servers": [{"name": "s1", "instance": "n1/web", "address": "10.0.0.1:80", "state": "up"}]}]}
            """;

    private AotTrainingMain() {}

    /** Runs the commands on files that it writes to the directory in the only argument. */
    public static void main(String[] args) throws IOException {
        // Load the classes that HaproxyMain.main needs, and those that need a running controller or HAProxy.
        HaproxyMain.disableLogging();
        HostEnvironment.setProcessName(AotTrainingMain.class);
        StandardOutput.install();
        Signal.NULL.send(ProcessHandle.current().pid());
        Worker.readVersion(_ -> "");

        Path directory = Files.createDirectories(Path.of(args[0]));
        Path config = Files.writeString(directory.resolve("registry-haproxy.yaml"), CONFIG);
        Files.writeString(directory.resolve("status.json"), REPORT);
        Files.writeString(
                directory.resolve("edit.json"),
                "{\"pid\": %d}".formatted(ProcessHandle.current().pid()));
        Files.writeString(directory.resolve("lock"), "");
        for (String command : List.of("status", "reload")) {
            HaproxyMain.execute(command, "-config=" + config);
        }
        System.exit(0);
    }
}
