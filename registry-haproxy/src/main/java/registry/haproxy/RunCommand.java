package registry.haproxy;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.cli.Flags;
import registry.common.os.AsyncLogStream;
import registry.common.os.SignalHandler;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.InvalidConfigException;

/**
 * The {@code run} command, which runs the controller until the process receives a signal to stop.
 */
final class RunCommand {
    private static final Logger LOG = LoggerFactory.getLogger(RunCommand.class);

    private RunCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        var started = new CompletableFuture<HaproxyController>();
        on("HUP", () -> reread(flags, started.join()));
        on("USR1", () -> LOG.info("status report: {}", started.join().report()));
        ControllerConfig config = HaproxyMain.read(flags);
        var renderer =
                new HaproxyController(config, flags.isOn("exec"), ProcessBuilder.Redirect.INHERIT);
        Runtime.getRuntime().addShutdownHook(Thread.ofPlatform().unstarted(() -> stop(renderer)));
        renderer.start();
        started.complete(renderer);
        LOG.info(
                "controller started: services={} agents={}",
                config.services().size(),
                config.agents());
        renderer.join();
        // This is reached after a reconciler failure. On a signal, the shutdown hook sets the exit
        // code.
        return HaproxyMain.FAILED;
    }

    private static void on(String signal, Runnable action) {
        try {
            SignalHandler.install(signal, action);
        } catch (ReflectiveOperationException e) {
            LOG.warn(
                    "failed to install signal handler: signal={} error=\"{}\"",
                    signal,
                    e.toString());
        }
    }

    private static void reread(Flags flags, HaproxyController renderer) {
        try {
            renderer.replace(HaproxyMain.read(flags));
            LOG.info("reloaded configuration: path={}", HaproxyMain.file(flags));
        } catch (InvalidConfigException e) {
            LOG.error(
                    "failed to reload configuration, keeping the previous one: path={} errors:\n{}",
                    HaproxyMain.file(flags),
                    e.getMessage());
        }
    }

    private static void stop(HaproxyController renderer) {
        try {
            renderer.close();
        } catch (IOException e) {
            LOG.warn("failed to stop cleanly: error=\"{}\"", e.toString());
        }
        // Halt explicitly so that a requested stop exits with 0. The JVM's exit code would be 128
        // plus the signal number.
        AsyncLogStream.awaitWritten();
        Runtime.getRuntime().halt(renderer.hasFailed() ? HaproxyMain.FAILED : 0);
    }
}
