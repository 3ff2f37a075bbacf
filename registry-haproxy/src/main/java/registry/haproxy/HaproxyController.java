package registry.haproxy;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetSocketAddress;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.systemd.SystemdNotifier;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.reconcile.PublishedServices;
import registry.haproxy.reconcile.Reconciler;
import registry.haproxy.reconcile.Reloader;
import registry.haproxy.reconcile.RemovedServices;
import registry.haproxy.reconcile.ReportPublisher;
import registry.haproxy.reconcile.StatusBoard;
import registry.haproxy.reconcile.StatusServer;
import registry.haproxy.runtime.HaproxyProcess;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.WorkerApi;

/**
 * The top-level object of a running {@code registry-haproxy} process. It creates, starts and stops
 * all components.
 */
final class HaproxyController implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HaproxyController.class);
    private static final Duration RESTART_DELAY = Duration.ofSeconds(1);

    private final ControllerConfig startupConfig;
    private final FileChannel lockFile;
    private final Reconciler reconciler;
    private final CatalogWatches catalogWatches;
    private final PublishedServices published;
    private final RemovedServices removed;
    private final @Nullable HaproxyProcess process;
    private final @Nullable StatusServer statusServer;
    private final SystemdNotifier notifier =
            SystemdNotifier.ofThisProcess(warning -> LOG.warn("{}", warning));
    private final StatusBoard board;
    private final ReportPublisher publisher;
    private volatile boolean failed;

    /**
     * The background threads in the order in which they are stopped. The reconciler's thread is
     * last.
     */
    private final List<Thread> threads = new ArrayList<>();

    /**
     * Creates the components and starts watching services. Call {@link #start} to start
     * reconciling.
     *
     * @param supervise whether the controller starts and stops HAProxy
     * @param haproxyOutput the destination for the output of a supervised HAProxy
     * @throws IOException if the data directory is unusable or locked by another controller, or the
     *     metrics address cannot be bound
     */
    HaproxyController(ControllerConfig config, boolean supervise, Redirect haproxyOutput)
            throws IOException {
        startupConfig = config;
        Path dataDir = config.dataDir();
        Files.createDirectories(dataDir);
        lockFile = lock(dataDir);
        HaproxyConfig haproxy = config.haproxy();
        Path masterSocket = masterSocket(config, supervise);
        process =
                supervise && masterSocket != null
                        ? new HaproxyProcess(haproxy, masterSocket, haproxyOutput)
                        : null;
        board = new StatusBoard(dataDir);
        InetSocketAddress listen = config.listen();
        statusServer = listen == null ? null : new StatusServer(listen, board);
        DesiredState desired = DesiredState.of(config);
        RuntimeApi worker = WorkerApi.of(haproxy.socket(), masterSocket);
        var reloader = new Reloader(haproxy, MasterCli.of(masterSocket));
        reconciler = new Reconciler(config, desired, worker, reloader, process, board, notifier);
        catalogWatches = new CatalogWatches(desired, reconciler::wake);
        publisher = new ReportPublisher(dataDir, catalogWatches::clients, board::latest);
        board.onChange(publisher::onReportChanged);
        removed =
                new RemovedServices(config, desired, MasterCli.of(masterSocket), this::applyConfig);
        published =
                new PublishedServices(
                        config, desired, catalogWatches::clients, removed::updateConfig);
        published.updateConfig(config);
    }

    private void applyConfig(ControllerConfig config) {
        reconciler.updateConfig(config);
        catalogWatches.watch(config);
    }

    private static @Nullable Path masterSocket(ControllerConfig config, boolean supervise) {
        Path configured = config.haproxy().masterSocket();
        return configured == null && supervise
                ? config.dataDir().resolve("haproxy-master.sock")
                : configured;
    }

    /** Locks the data directory, because two controllers would undo each other's changes. */
    static FileChannel lock(Path dataDir) throws IOException {
        FileChannel channel =
                FileChannel.open(
                        dataDir.resolve("lock"),
                        StandardOpenOption.CREATE,
                        StandardOpenOption.WRITE);
        try {
            FileLock lock = channel.tryLock();
            if (lock != null) {
                return channel;
            }
        } catch (OverlappingFileLockException e) {
            // This process already holds the lock. Report that like any other conflict.
        }
        channel.close();
        throw new IOException("another registry-haproxy is already using data_dir " + dataDir);
    }

    void start() {
        threads.add(Thread.ofVirtual().name("published-services").start(published));
        threads.add(Thread.ofVirtual().name("removed-services").start(removed));
        threads.add(Thread.ofVirtual().name("report-publisher").start(publisher));
        threads.add(Thread.ofPlatform().name("reconciler").start(this::runReconciler));
    }

    /**
     * Runs the reconciler and handles unexpected errors, such as running out of memory. If HAProxy
     * runs independently, such an error stops the controller, and HAProxy keeps running. If the
     * controller supervises HAProxy, the reconciler is restarted instead, because stopping the
     * controller would also stop HAProxy.
     */
    private void runReconciler() {
        do {
            try {
                reconciler.run();
                return;
            } catch (RuntimeException | Error e) {
                failed = true;
                LOG.error("reconciler failed", e);
                LockSupport.parkNanos(RESTART_DELAY.toNanos());
                failed = process == null;
            }
        } while (!failed);
    }

    boolean hasFailed() {
        return failed;
    }

    /**
     * Applies a new configuration. Changes to the paths or the metrics address are logged and take
     * effect only after a restart. The running components keep using the original paths, so the
     * generated HAProxy configuration must use them too.
     */
    void updateConfig(ControllerConfig config) {
        notifier.reloading();
        List<String> ignoredKeys = config.changedStartupKeys(startupConfig);
        if (!ignoredKeys.isEmpty()) {
            LOG.warn(
                    "some configuration changes need a restart to take effect: keys={}",
                    ignoredKeys);
        }
        published.updateConfig(config.withStartupSettingsOf(startupConfig));
        notifier.reloaded();
    }

    /** Returns the latest status report. */
    JsonNode report() {
        return board.latest();
    }

    void join() throws InterruptedException {
        threads.getLast().join();
    }

    private static void stopThread(Thread thread) {
        thread.interrupt();
        try {
            thread.join(Duration.ofSeconds(5));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() throws IOException {
        detach();
        if (process != null && !failed) {
            process.close();
        }
    }

    /** Stops the controller but leaves a supervised HAProxy running. */
    void detach() throws IOException {
        notifier.stopping();
        threads.forEach(HaproxyController::stopThread);
        try {
            reconciler.finishWrites();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        publisher.withdraw(!failed);
        if (statusServer != null) {
            statusServer.close();
        }
        catalogWatches.close();
        lockFile.close();
    }
}
