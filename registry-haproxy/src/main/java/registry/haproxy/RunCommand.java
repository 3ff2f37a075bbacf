package registry.haproxy;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.cli.Flags;
import registry.common.os.AsyncLogStream;
import registry.common.os.Libc;
import registry.common.os.SignalHandler;
import registry.common.task.SchedulerThreads;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.InvalidConfigException;

/** The {@code run} command, which runs the controller until the process receives a signal to stop. */
final class RunCommand {
    private static final Logger log = LoggerFactory.getLogger(RunCommand.class);

    private RunCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        Libc.preload();
        SchedulerThreads.start();
        var started = new CompletableFuture<HaproxyController>();
        onSignal("HUP", () -> reloadConfig(flags, started.join()));
        onSignal("USR1", () -> log.info("status report: {}", started.join().report()));
        ControllerConfig config = CommonFlags.readConfig(flags);
        var controller = new HaproxyController(config, flags.isOn("exec"), ProcessBuilder.Redirect.INHERIT);
        Runtime.getRuntime().addShutdownHook(Thread.ofPlatform().unstarted(() -> stop(controller)));
        controller.start();
        started.complete(controller);
        log.info(
                "controller started: services={} agents={}",
                config.services().size(),
                config.agents().addresses());
        controller.join();
        // This exit code applies when the reconciler has failed. When a signal stops the process,
        // the shutdown hook sets the exit code.
        return ExitCode.FAILURE;
    }

    private static void onSignal(String signal, Runnable action) {
        try {
            SignalHandler.install(signal, action);
        } catch (ReflectiveOperationException e) {
            log.warn("failed to install signal handler: signal={} error=\"{}\"", signal, e.toString());
        }
    }

    private static synchronized void reloadConfig(Flags flags, HaproxyController controller) {
        try {
            ControllerConfig config = CommonFlags.readConfig(flags);
            SocketPaths.validateGenerated(config);
            controller.updateConfig(config);
            log.info("reloaded configuration: path={}", CommonFlags.configFile(flags));
        } catch (InvalidConfigException e) {
            log.error(
                    "failed to reload configuration, keeping the previous one: path={} errors:\n{}",
                    CommonFlags.configFile(flags),
                    e.getMessage());
            // A mistake that repeats in every service would make the report too large to publish.
            controller.recordInvalidConfig(String.valueOf(e.getMessage()).split("\n", 2)[0]);
        }
    }

    private static void stop(HaproxyController controller) {
        try {
            controller.close();
        } catch (IOException e) {
            log.warn("failed to stop cleanly: error=\"{}\"", e.toString());
        }
        // Halt explicitly so that a requested stop exits with 0. Otherwise, the JVM would exit with
        // 128 plus the signal number.
        AsyncLogStream.awaitWritten();
        Runtime.getRuntime().halt(controller.hasFailed() ? ExitCode.FAILURE : 0);
    }
}
