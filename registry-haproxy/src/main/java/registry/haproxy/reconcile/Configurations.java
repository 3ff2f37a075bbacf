package registry.haproxy.reconcile;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reconcile.PublishedServices.Change;
import registry.haproxy.render.Structure;

/**
 * The configuration that was last read from the file, and the <em>accepted</em> one, which is the source of the
 * structure that HAProxy runs. While they differ, the former is a {@link Candidate}, and the latter keeps growing,
 * publishing services and loading certificates.
 *
 * <p>Thread-safe. The reconciler's passes never take the lock, which is held during validations.
 */
public final class Configurations {
    private static final Duration LIST_TIMEOUT = Duration.ofSeconds(2);

    /**
     * One reading of the file.
     *
     * @param number the number of earlier readings by this process
     * @param file the last valid configuration
     * @param ruleError see {@link PublishedServices#ruleError}
     * @param restartKeys the changed settings that take effect only after a restart
     * @param readError why the file is invalid, or null
     */
    record Reading(
            long number,
            PublishedServices file,
            @Nullable String ruleError,
            List<String> restartKeys,
            @Nullable String readError) {}

    private final DesiredState desired;
    private final Runnable onChange;
    private volatile Reading reading;
    private volatile @Nullable PublishedServices accepted;

    /**
     * Creates the configurations of a starting process. Blocks like {@link #update}.
     *
     * @param running the structure that HAProxy last ran, or null if it is not known
     * @param onChange called when a configuration has been replaced or has other published services
     */
    public Configurations(
            ControllerConfig config, @Nullable Structure running, DesiredState desired, Runnable onChange) {
        this.desired = desired;
        this.onChange = onChange;
        PublishedServices restored = running == null ? null : restore(running, config);
        accepted = restored;
        PublishedServices previous = restored != null
                ? restored
                : new PublishedServices(config, running == null ? List.of() : running.services(), desired);
        PublishedServices file = previous.edited(config, listServices(config, previous, desired));
        reading = new Reading(0, file, ruleError(file, restored), List.of(), null);
    }

    private @Nullable PublishedServices restore(Structure running, ControllerConfig file) {
        ConfigSource source = running.source();
        return source == null
                ? null
                : new PublishedServices(source.completedBy(file), running.services(), desired).asRunning();
    }

    /**
     * Takes a new reading of the file. If it has publish rules, this first lists the services, which blocks for up to
     * two seconds for each agent that does not respond.
     */
    public void update(ControllerConfig config, List<String> restartKeys) {
        Map<String, List<String>> services = listServices(config, current(), desired);
        synchronized (this) {
            PublishedServices file = current().edited(config, services);
            reading = new Reading(reading.number() + 1, file, ruleError(file, accepted), restartKeys, null);
            notifyAll();
        }
        onChange.run();
    }

    /** Records that the file was invalid when it was read again. */
    public synchronized void recordInvalid(String error) {
        Reading last = reading;
        reading = new Reading(last.number() + 1, last.file(), last.ruleError(), last.restartKeys(), error);
        onChange.run();
    }

    private static @Nullable Map<String, List<String>> listServices(
            ControllerConfig config, PublishedServices previous, DesiredState desired) {
        if (config.publish().isEmpty()) {
            return null;
        }
        try {
            List<ServiceConfig> known = previous.config().services();
            return ServiceListWatch.listOnce(new PublishedServices(config, known, desired), LIST_TIMEOUT);
        } catch (IOException e) {
            return null;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return null;
        }
    }

    private static @Nullable String ruleError(PublishedServices file, @Nullable PublishedServices accepted) {
        boolean hasNewRule = accepted != null
                && !accepted.source().publish().containsAll(file.source().publish());
        return hasNewRule ? file.ruleError() : null;
    }

    /**
     * Makes the source of the running structure the accepted configuration. Only the reconciler calls this method.
     *
     * @param isTakeover whether HAProxy has a configuration that the controller did not generate
     */
    void follow(Reading last, @Nullable Structure running, boolean isTakeover) {
        PublishedServices before = accepted;
        if (running == null) {
            accepted = isTakeover ? null : before;
        } else if (last.file().source().equals(running.source())) {
            accepted = last.file().asRunning();
        } else if (before == null || !before.source().equals(running.source())) {
            accepted = restore(running, last.file().config());
        }
    }

    Reading reading() {
        return reading;
    }

    @Nullable
    PublishedServices accepted() {
        return accepted;
    }

    /** Returns the accepted configuration, or that of the file if there is none. */
    private PublishedServices current() {
        return all().getFirst();
    }

    /** Returns the services of the accepted configuration, or those of the file if there is none. */
    public List<ServiceConfig> services() {
        return current().config().services();
    }

    /** Returns both configurations, the accepted one first, or only one if they are the same. */
    List<PublishedServices> all() {
        PublishedServices first = accepted;
        PublishedServices file = reading.file();
        return first == null || first.equals(file) ? List.of(file) : List.of(first, file);
    }

    /** Blocks while no configuration has publish rules. */
    synchronized void awaitPublishRules() throws InterruptedException {
        while (all().stream().allMatch(each -> each.source().publish().isEmpty())) {
            wait();
        }
    }

    /** Applies a list of services to both configurations. The work for an edit is not limited, as it loads nothing. */
    synchronized Change applyServiceList(Map<String, List<String>> services) {
        Change first = null;
        for (PublishedServices each : all()) {
            boolean wasListed = each.isListed();
            Change change = each.applyServiceList(services);
            first = first == null ? change : first;
            if (change != Change.NONE || !wasListed) {
                onChange.run();
            }
        }
        return first == null ? Change.NONE : first;
    }
}
