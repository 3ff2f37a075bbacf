package registry.haproxy.runtime;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BinaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.duration.GoDuration;
import registry.common.os.ChildProcess;
import registry.common.os.HostEnvironment;
import registry.common.os.Signal;
import registry.common.task.Clock;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * A supervisor for HAProxy as a child process in master-worker mode. It starts HAProxy, restarts it when it exits, and
 * adopts a process that a previous controller left running. Used by the reconciler thread; {@link #stop} may be called
 * from any thread.
 */
public final class HaproxyProcess {
    private static final Logger log = LoggerFactory.getLogger(HaproxyProcess.class);

    /**
     * The minimum time between two starts of HAProxy. If HAProxy exits right after starting, an immediate restart would
     * probably fail too.
     */
    private static final Duration MIN_RESTART_INTERVAL = Duration.ofSeconds(1);

    /** Shorter than the ten seconds after which Docker kills a container that is stopping. */
    private static final Duration MIN_STOP_TIMEOUT = Duration.ofSeconds(5);

    /** The interval at which the request to stop is repeated. The master loses it while it starts or reloads. */
    private static final Duration SIGNAL_INTERVAL = Duration.ofSeconds(1);

    /**
     * The timeout for a response on the master socket. With a short timeout, a busy master could be mistaken for a
     * stopped one, and a second HAProxy would be started.
     */
    private static final Duration MASTER_TIMEOUT = Duration.ofSeconds(5);

    private final HaproxyConfig haproxy;
    private final Path masterSocket;
    private final MasterCli master;
    private final Redirect output;
    private final Clock clock;
    private volatile @Nullable ProcessHandle handle;
    private volatile boolean closed;

    @GuardedBy("this")
    private long startedAt;

    @GuardedBy("this")
    private long starts;

    public HaproxyProcess(HaproxyConfig haproxy, Path masterSocket, Redirect output, Clock clock) throws IOException {
        this.clock = clock;
        this.startedAt = clock.nanos() - MIN_RESTART_INTERVAL.toNanos();
        this.haproxy = haproxy;
        this.masterSocket = masterSocket;
        this.master = new MasterCli(new UnixRuntimeApi(masterSocket, MASTER_TIMEOUT)::sendOnce);
        this.output = output;
        Files.createDirectories(masterSocket.getParent());
        Files.createDirectories(haproxy.installation().socket().getParent());
    }

    /** Returns the number of attempts to start or adopt HAProxy. */
    public synchronized long starts() {
        return starts;
    }

    /**
     * Starts or adopts HAProxy. Does nothing if HAProxy is running, if it was last started less than a second ago, or
     * after {@link #stop}.
     */
    public synchronized void ensureRunning() throws IOException {
        ProcessHandle running = handle;
        if (closed || (running != null && running.isAlive())) {
            return;
        }
        if (running != null) {
            handle = null;
            log.warn("HAProxy exited: pid={}", running.pid());
        }
        if (clock.nanos() - startedAt < MIN_RESTART_INTERVAL.toNanos()) {
            return;
        }
        starts++;
        Optional<ProcessHandle> found = findRunningMaster();
        if (found.isPresent()) {
            handle = found.get();
            log.info("adopted running HAProxy: pid={}", found.get().pid());
            return;
        }
        start();
    }

    @GuardedBy("this")
    private void start() throws IOException {
        String master = masterSocket + ",level,admin,mode,600";
        // With -db, HAProxy stays in the foreground even if the configuration contains "daemon".
        var command = new ArrayList<>(List.of(haproxy.installation().binary(), "-W", "-db", "-S", master));
        haproxy.installation().files().forEach(file -> command.addAll(List.of("-f", file.toString())));
        ChildProcess process = ChildProcess.start(HostEnvironment.restore(new ProcessBuilder(command))
                .redirectInput(Redirect.from(Path.of("/dev/null").toFile()))
                .redirectOutput(output)
                .redirectError(output));
        handle = process.handle().orElse(null);
        startedAt = clock.nanos();
        log.info("started HAProxy: command=\"{}\" pid={}", String.join(" ", command), process.pid());
    }

    /**
     * Returns the master process that responds on the master socket, if any. A controller that was killed may have left
     * HAProxy running.
     */
    private Optional<ProcessHandle> findRunningMaster() {
        try {
            return ProcessHandle.of(master.processes().pid()).filter(ProcessHandle::isAlive);
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /**
     * Returns the longest drain time, but at least five seconds. A stopping HAProxy no longer follows the catalog, so a
     * service that allows no draining, such as a single writer, limits the wait to that minimum.
     */
    static Duration stopTimeout(List<ServiceConfig> services) {
        List<Duration> drains =
                services.stream().map(service -> service.retention().drain()).toList();
        return drains.contains(Duration.ZERO)
                ? MIN_STOP_TIMEOUT
                : drains.stream().reduce(MIN_STOP_TIMEOUT, BinaryOperator.maxBy(Duration::compareTo));
    }

    /**
     * Stops HAProxy gracefully: it closes its listeners and finishes the requests in progress. Blocks until it has
     * exited, and kills the master and its workers after the {@linkplain #stopTimeout timeout} of its services.
     */
    public void stop(List<ServiceConfig> services) {
        ProcessHandle running;
        synchronized (this) {
            closed = true;
            running = handle;
        }
        if (running == null) {
            // An HAProxy that has responded since before this process started was never adopted.
            running = findRunningMaster().orElse(null);
        }
        if (running == null || !running.isAlive()) {
            return;
        }
        Duration timeout = stopTimeout(services);
        log.info("stopping HAProxy: pid={} timeout={}", running.pid(), GoDuration.format(timeout));
        long deadline = clock.nanos() + timeout.toNanos();
        try {
            for (long left = timeout.toNanos(); left > 0; left = deadline - clock.nanos()) {
                Signal.USR1.send(running.pid());
                if (awaitExit(running, Math.min(left, SIGNAL_INTERVAL.toNanos()))) {
                    return;
                }
            }
            log.warn("HAProxy did not stop in time, closing its connections: pid={}", running.pid());
            running.descendants().forEach(ProcessHandle::destroyForcibly);
            running.destroyForcibly();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static boolean awaitExit(ProcessHandle process, long timeoutNanos) throws InterruptedException {
        try {
            process.onExit().get(timeoutNanos, TimeUnit.NANOSECONDS);
            return true;
        } catch (TimeoutException | ExecutionException e) {
            return !process.isAlive();
        }
    }
}
