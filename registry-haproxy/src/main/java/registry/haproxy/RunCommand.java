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

/** Runs until it is stopped. */
final class RunCommand {
    private static final Logger LOG = LoggerFactory.getLogger(RunCommand.class);

    private RunCommand() {}

    static int run(Flags flags) throws IOException, InterruptedException {
        var started = new CompletableFuture<HaproxyController>();
        on("HUP", () -> reread(flags, started.join()));
        on("USR1", () -> LOG.info("report: {}", started.join().report()));
        ControllerConfig config = HaproxyMain.read(flags);
        var renderer =
                new HaproxyController(config, flags.isOn("exec"), ProcessBuilder.Redirect.INHERIT);
        Runtime.getRuntime().addShutdownHook(Thread.ofPlatform().unstarted(() -> stop(renderer)));
        renderer.start();
        started.complete(renderer);
        LOG.info("following services={} agents={}", config.services().size(), config.agents());
        renderer.join();
        // Whoever stops it does so by a signal.
        return HaproxyMain.FAILED;
    }

    private static void on(String signal, Runnable action) {
        try {
            SignalHandler.install(signal, action);
        } catch (ReflectiveOperationException e) {
            LOG.warn("signal not handled: {}: {}", signal, e.toString());
        }
    }

    private static void reread(Flags flags, HaproxyController renderer) {
        try {
            renderer.replace(HaproxyMain.read(flags));
            LOG.info("read {} again", HaproxyMain.file(flags));
        } catch (InvalidConfigException e) {
            LOG.error(
                    "{} is wrong, going on with what was read before:\n{}",
                    HaproxyMain.file(flags),
                    e.getMessage());
        }
    }

    private static void stop(HaproxyController renderer) {
        try {
            renderer.close();
        } catch (IOException e) {
            LOG.warn("not stopped cleanly: {}", e.toString());
        }
        // A requested stop is a success; the JVM would report the signal.
        AsyncLogStream.awaitWritten();
        Runtime.getRuntime().halt(renderer.hasFailed() ? HaproxyMain.FAILED : 0);
    }
}
