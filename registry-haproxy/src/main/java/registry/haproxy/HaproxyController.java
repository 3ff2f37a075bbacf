package registry.haproxy;

import java.io.Closeable;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetSocketAddress;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.systemd.SystemdNotifier;
import registry.common.task.Clock;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.ControllerConfig.Installation;
import registry.haproxy.config.Distribution;
import registry.haproxy.reconcile.Reconciler;
import registry.haproxy.reconcile.ServiceListWatch;
import registry.haproxy.reload.HaproxyProbe;
import registry.haproxy.runtime.HaproxyProcess;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.WorkerApi;
import registry.haproxy.status.EditVerdict;
import registry.haproxy.status.ReportPublisher;
import registry.haproxy.status.ReportPublisher.Ending;
import registry.haproxy.status.StatusBoard;
import registry.haproxy.status.StatusServer;
import tools.jackson.databind.JsonNode;

/** The top-level object of a running {@code registry-haproxy} process. It creates, starts and stops all components. */
final class HaproxyController implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HaproxyController.class);

    // A controller locks two bytes of this file. Other commands test only the second, so that they
    // cannot make a starting controller fail.
    private static final String LOCK_FILE = "lock";
    private static final long OWNER_BYTE = 0;
    private static final long RUNNING_BYTE = 1;

    private final ControllerConfig startupConfig;
    private final FileChannel lockFile;
    private final Closeable configLock;
    private final Reconciler reconciler;
    private final CatalogWatches catalogWatches;

    private final @Nullable HaproxyProcess process;
    private final @Nullable StatusServer statusServer;
    private final SystemdNotifier notifier = SystemdNotifier.ofThisProcess(warning -> log.warn("{}", warning));
    private final StatusBoard board;
    private final ReportPublisher publisher;
    private final Thread publishWatch;
    private final CountDownLatch fatalCrash = new CountDownLatch(1);
    private volatile boolean hasLastPassCrashed;

    /**
     * Creates the components. Call {@link #start} to start them.
     *
     * @param supervise whether the controller starts and stops HAProxy
     * @param haproxyOutput the destination for the output of a supervised HAProxy
     * @throws IOException if the data directory is unusable, another controller uses it or {@code haproxy.cfg}, or the
     *     metrics address cannot be bound
     */
    HaproxyController(ControllerConfig config, boolean supervise, Redirect haproxyOutput) throws IOException {
        SocketPaths.validateGenerated(config);
        Path masterSocket = masterSocket(config, supervise);
        if (supervise && masterSocket != null) {
            SocketPaths.validateMaster(config, masterSocket);
        }
        startupConfig = config;
        Path dataDir = config.dataDir();
        Files.createDirectories(dataDir);
        lockFile = lock(dataDir);
        HaproxyConfig haproxy = config.haproxy();
        try {
            configLock = ConfigLock.acquire(haproxy.installation().config());
        } catch (IOException e) {
            lockFile.close();
            throw e;
        }
        EditVerdict.delete(dataDir);
        process = supervise && masterSocket != null
                ? new HaproxyProcess(haproxy, masterSocket, haproxyOutput, Clock.SYSTEM)
                : null;
        board = new StatusBoard(dataDir);
        InetSocketAddress listen = config.listen();
        statusServer = listen == null ? null : new StatusServer(listen, board);
        DesiredState desired = DesiredState.of(config);
        RuntimeApi worker = WorkerApi.of(haproxy.installation().socket(), masterSocket);
        var probe = new HaproxyProbe(haproxy, worker, masterSocket, process);
        catalogWatches = new CatalogWatches(desired, _ -> wakeReconciler(), Clock.SYSTEM);
        reconciler = new Reconciler(
                config, desired, catalogWatches::watch, probe, board, Clock.SYSTEM, this::onPass, this::onCrash);
        publisher = new ReportPublisher(dataDir, catalogWatches::clients, board::latest, Clock.SYSTEM);
        // The servers should learn of a new backend before HAProxy has loaded it.
        board.onTransition(publisher::wake);
        publishWatch = Thread.ofVirtual()
                .name("published-services")
                .unstarted(new ServiceListWatch(
                        reconciler.configurations(), catalogWatches::clients, probe::reloadRequests, Clock.SYSTEM));
    }

    private void wakeReconciler() {
        reconciler.wake();
    }

    private static @Nullable Path masterSocket(ControllerConfig config, boolean supervise) {
        Installation installation = config.haproxy().installation();
        return installation.masterSocket() == null && supervise
                ? config.dataDir().resolve("haproxy-master.sock")
                : Distribution.masterSocket(installation);
    }

    /** Locks the data directory, because two controllers would undo each other's changes. */
    static FileChannel lock(Path dataDir) throws IOException {
        FileChannel channel =
                FileChannel.open(dataDir.resolve(LOCK_FILE), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        try {
            if (channel.tryLock(OWNER_BYTE, 1, false) != null) {
                channel.lock(RUNNING_BYTE, 1, false);
                return channel;
            }
        } catch (OverlappingFileLockException e) {
            // This process already holds the lock. Report that like any other conflict.
        }
        channel.close();
        throw new IOException("another registry-haproxy is already using data_dir " + dataDir);
    }

    /** Returns whether a controller uses the directory. Unlike a PID, this works across containers. */
    static boolean isRunning(Path dataDir) throws IOException {
        try (FileChannel channel = FileChannel.open(dataDir.resolve(LOCK_FILE))) {
            return channel.tryLock(RUNNING_BYTE, 1, true) == null;
        } catch (NoSuchFileException e) {
            return false;
        } catch (OverlappingFileLockException e) {
            return true;
        }
    }

    /**
     * Returns whether a process is the controller of a directory. A recorded ID can be outdated, or belong to another
     * container.
     */
    static boolean isController(long pid, Path dataDir) throws IOException {
        try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(Path.of("/proc/" + pid + "/fd"))) {
            for (Path descriptor : descriptors) {
                try {
                    if (Files.isSameFile(descriptor, dataDir.resolve(LOCK_FILE))) {
                        return true;
                    }
                } catch (NoSuchFileException e) {
                    // The process has just closed this descriptor.
                }
            }
            return false;
        } catch (NoSuchFileException e) {
            return false;
        }
    }

    void start() {
        reconciler.start();
        publishWatch.start();
        publisher.start();
    }

    private void onPass() {
        hasLastPassCrashed = false;
        notifier.alive();
    }

    /**
     * Handles an unexpected error, such as running out of memory. If HAProxy runs independently, the controller stops.
     * If it supervises HAProxy, it keeps trying instead, because stopping would also stop HAProxy.
     */
    private void onCrash(Throwable error) {
        hasLastPassCrashed = true;
        log.error("reconciler failed", error);
        if (process == null) {
            fatalCrash.countDown();
        }
    }

    /** Returns whether the controller must exit, or has not recovered from a crash yet. */
    boolean hasFailed() {
        return fatalCrash.getCount() == 0 || hasLastPassCrashed;
    }

    /**
     * Submits an edit of the configuration. Changes to the paths or the metrics address are logged and take effect only
     * after a restart. The running components keep using the original paths, so the generated HAProxy configuration
     * must use them too.
     */
    void updateConfig(ControllerConfig config) {
        notifier.reloading();
        List<String> ignoredKeys = config.changedStartupKeys(startupConfig);
        if (!ignoredKeys.isEmpty()) {
            log.warn("some configuration changes need a restart to take effect: keys={}", ignoredKeys);
        }
        reconciler.configurations().update(config.withStartupSettingsOf(startupConfig), ignoredKeys);
        notifier.reloaded();
    }

    /** Records that the configuration file has become invalid, which changes nothing else. */
    void recordInvalidConfig(String error) {
        reconciler.configurations().recordInvalid(error);
    }

    /** Returns the latest status report. */
    JsonNode report() {
        return Json.mapper().valueToTree(board.latest());
    }

    /** Blocks until the controller has failed and must exit. */
    void join() throws InterruptedException {
        fatalCrash.await();
    }

    @Override
    public void close() throws IOException {
        stop(process == null ? Ending.STOPPED : Ending.STOPPED_WITH_HAPROXY);
        if (process != null && !hasFailed()) {
            process.stop(reconciler.services());
        }
    }

    /** Stops the controller but leaves a supervised HAProxy running. */
    void detach() throws IOException {
        stop(Ending.STOPPED);
    }

    private void stop(Ending ending) throws IOException {
        notifier.stopping();
        publishWatch.interrupt();
        publisher.close();
        reconciler.close();
        publisher.withdraw(hasFailed() ? Ending.FAILED : ending);
        if (statusServer != null) {
            statusServer.close();
        }
        catalogWatches.close();
        configLock.close();
        lockFile.close();
    }
}
