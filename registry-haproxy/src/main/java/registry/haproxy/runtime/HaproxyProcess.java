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
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.HostEnvironment;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;

/**
 * HAProxy as a child process in master-worker mode: started when it does not run, and started again
 * when it ends. A process that an earlier companion left running is taken over. Owned by the
 * engine's thread, except {@link #close}.
 */
public final class HaproxyProcess implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HaproxyProcess.class);

    /** Between two starts: one that fails at once will most likely fail again. */
    private static final Duration APART = Duration.ofSeconds(1);

    private static final Duration STOP = Duration.ofSeconds(5);

    /** A second HAProxy must not be started beside a busy one. */
    private static final Duration PATIENCE = Duration.ofSeconds(5);

    private final HaproxyConfig haproxy;
    private final Path masterSocket;
    private final MasterCli master;
    private final Redirect output;
    private volatile @Nullable ProcessHandle handle;
    private volatile boolean closed;

    @GuardedBy("this")
    private boolean hasRun;

    @GuardedBy("this")
    private long startedAt = System.nanoTime() - APART.toNanos();

    public HaproxyProcess(HaproxyConfig haproxy, Path masterSocket, Redirect output)
            throws IOException {
        this.haproxy = haproxy;
        this.masterSocket = masterSocket;
        this.master = new MasterCli(new UnixRuntimeApi(masterSocket, PATIENCE)::ask);
        this.output = output;
        Files.createDirectories(masterSocket.getParent());
        Files.createDirectories(haproxy.socket().getParent());
    }

    /** Whether HAProxy was started, or found running, at least once. */
    public synchronized boolean hasRun() {
        return hasRun;
    }

    /** Starts HAProxy unless it runs or has only just failed to. */
    public synchronized void ensureRunning() throws IOException {
        ProcessHandle running = handle;
        if (closed || running != null && running.isAlive()) {
            return;
        }
        if (running != null) {
            handle = null;
            LOG.warn("HAProxy pid={} has ended", running.pid());
        }
        if (System.nanoTime() - startedAt < APART.toNanos()) {
            return;
        }
        Optional<ProcessHandle> found = running();
        if (found.isPresent()) {
            handle = found.get();
            hasRun = true;
            LOG.info("taking over HAProxy pid={}", found.get().pid());
            return;
        }
        start();
    }

    @GuardedBy("this")
    private void start() throws IOException {
        String master = masterSocket + ",level,admin,mode,600";
        // With -db it stays our child although the configuration says "daemon".
        var command = new ArrayList<>(List.of(haproxy.binary(), "-W", "-db", "-S", master));
        haproxy.files().forEach(file -> command.addAll(List.of("-f", file.toString())));
        Process process =
                HostEnvironment.restore(new ProcessBuilder(command))
                        .redirectInput(Redirect.from(Path.of("/dev/null").toFile()))
                        .redirectOutput(output)
                        .redirectError(output)
                        .start();
        handle = process.toHandle();
        startedAt = System.nanoTime();
        hasRun = true;
        LOG.info("started {} pid={}", String.join(" ", command), process.pid());
    }

    /**
     * The master that answers on our socket, if there is one: left over from a companion that was
     * killed.
     */
    private Optional<ProcessHandle> running() {
        try {
            return ProcessHandle.of(master.look().pid()).filter(ProcessHandle::isAlive);
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Ends HAProxy with its workers. */
    @Override
    public void close() {
        ProcessHandle running;
        synchronized (this) {
            closed = true;
            running = handle;
        }
        if (running == null) {
            return;
        }
        running.destroy();
        try {
            running.onExit().get(STOP.toMillis(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException | ExecutionException e) {
            running.descendants().forEach(ProcessHandle::destroyForcibly);
            running.destroyForcibly();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
