package registry.haproxy.reconcile;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.Slot;

/**
 * Keeps HAProxy's files up to date, so that HAProxy can be restarted or reloaded at any time. The
 * reconciler thread renders the files. While HAProxy is running, a background task writes and
 * validates them and reloads HAProxy. That work takes seconds for a large configuration and must
 * not delay server changes.
 */
final class ConfigUpdater {
    private final RuntimeApi worker;
    private final Reloader reloader;
    private final SlotLayout slotLayout;
    private final ServerStates states;
    private final BackgroundTask task = new BackgroundTask("config-updater", this::step);

    /**
     * The configuration that the background task should write to disk and load into HAProxy.
     *
     * @param inputs the inputs from which {@code desired} was rendered
     * @param running the configuration that HAProxy is running, rendered with the current servers.
     *     While HAProxy rejects {@code desired}, this configuration is written to disk instead. The
     *     value is null if there is no rejection or if the running configuration is unknown.
     */
    private record Target(
            Inputs inputs, RenderedConfig desired, @Nullable RenderedConfig running) {}

    private record Inputs(
            ConfigRenderer renderer,
            long version,
            Map<String, List<Optional<DesiredServer>>> assignments) {}

    private volatile @Nullable Target target;

    /**
     * The configuration that was passed to the last completed {@link Reloader#step} call, or null
     * if no call has completed yet.
     */
    private volatile @Nullable Target written;

    /**
     * The inputs from which {@code lastRendered} was produced. The rendered text is reused as long
     * as the inputs do not change.
     */
    private @Nullable Inputs lastInputs;

    private @Nullable RenderedConfig lastRendered;

    /**
     * The inputs of the most recent desired configuration that HAProxy has loaded, or null if there
     * is none yet. While HAProxy rejects a newer configuration, the files are rendered from these
     * inputs instead.
     */
    private @Nullable Inputs loadedInputs;

    ConfigUpdater(
            HaproxyConfig haproxy, RuntimeApi worker, Reloader reloader, SlotLayout slotLayout) {
        this.worker = worker;
        this.reloader = reloader;
        this.slotLayout = slotLayout;
        this.states = new ServerStates(new StateFiles(haproxy).readCurrent());
    }

    /** Records the check state of the running servers. */
    void observe(Map<String, List<Slot>> servers) {
        states.observe(servers);
    }

    /**
     * Writes the files that HAProxy needs to start. Call this only while HAProxy is not running.
     * Blocks until the files are written.
     *
     * @param complete whether the instances of all services are known
     */
    void prepareStart(ConfigRenderer renderer, long version, boolean complete) throws IOException {
        target = null;
        renderer.routes().save(renderer.config().haproxy().config());
        reloader.prepareStart(render(inputs(renderer, version, Map.of())), complete);
    }

    /**
     * Renders the configuration files while HAProxy is running, and schedules a write if they have
     * changed.
     *
     * @param loaded the configuration version that HAProxy has loaded
     */
    void update(
            ConfigRenderer renderer, long version, long loaded, Map<String, List<Slot>> actual) {
        RenderedConfig running = null;
        if (reloader.rejection() != null && loadedInputs != null) {
            running = render(inputs(loadedInputs.renderer(), loadedInputs.version(), actual));
        }
        Inputs inputs = inputs(renderer, version, actual);
        var next = new Target(inputs, render(inputs), running);
        if (loaded == version) {
            loadedInputs = inputs;
        }
        if (!next.equals(target)) {
            target = next;
            task.request();
        }
    }

    /**
     * Schedules a background call of {@link Reloader#step}, which advances a reload in progress or
     * overwrites manual changes to the files.
     */
    void requestStep() {
        task.request();
    }

    /**
     * Returns whether the background task has processed the service's latest assignment of
     * instances to slots.
     */
    boolean isWritten(ServiceConfig service) {
        Target latest = target;
        Target done = written;
        return latest != null
                && done != null
                && Objects.equals(
                        latest.inputs().assignments().get(service.key()),
                        done.inputs().assignments().get(service.key()));
    }

    /** Returns the error of the background task's last completed run, or null if it succeeded. */
    @Nullable String failure() {
        return task.failure();
    }

    /**
     * Waits up to four seconds for the background task to finish its scheduled work, and then
     * interrupts the task if it is still running.
     */
    void finish() throws InterruptedException {
        task.finish();
    }

    private Inputs inputs(ConfigRenderer renderer, long version, Map<String, List<Slot>> actual) {
        return new Inputs(
                renderer, version, slotLayout.assign(renderer.config().services(), actual));
    }

    private RenderedConfig render(Inputs inputs) {
        ConfigRenderer renderer = inputs.renderer();
        long version = inputs.version();
        Map<String, List<Optional<DesiredServer>>> assignments = inputs.assignments();
        RenderedConfig cached = inputs.equals(lastInputs) ? lastRendered : null;
        lastInputs = inputs;
        lastRendered =
                new RenderedConfig(
                        version,
                        cached == null ? renderer.render(version, assignments) : cached.text(),
                        cached == null ? renderer.stateFile(assignments) : cached.stateFile(),
                        states.render(renderer, assignments));
        return lastRendered;
    }

    private void step() throws IOException {
        Target current = target;
        if (current == null) {
            return;
        }
        ConfigRenderer renderer = current.inputs().renderer();
        renderer.routes().save(renderer.config().haproxy().config());
        Session session;
        try {
            session = worker.connect();
        } catch (IOException e) {
            return; // HAProxy is not responding. The reconciler detects and reports this itself.
        }
        try (session) {
            reloader.step(
                    current.desired(),
                    current.running(),
                    Reconciler.readLoadedVersion(session),
                    session);
        }
        written = current;
    }
}
