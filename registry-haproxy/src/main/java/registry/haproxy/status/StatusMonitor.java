package registry.haproxy.status;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.ServerWeights.Health;
import registry.haproxy.reload.OldWorkers;
import registry.haproxy.runtime.Certificates;
import registry.haproxy.runtime.ErrorRateTracker;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.Statistics;

/**
 * A background loop that, once a second, looks for problems that affect clients even when the servers are in sync,
 * updates the {@link StatusBoard}, and saves the controller's own state. Thread-safe.
 */
public final class StatusMonitor implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(StatusMonitor.class);

    private static final Duration INTERVAL = Duration.ofSeconds(1);
    private static final Duration CERTIFICATE_CHECK_INTERVAL = Duration.ofMinutes(1);
    private static final Duration CERTIFICATE_WARNING_PERIOD = Duration.ofDays(2);

    private final RuntimeApi haproxy;
    private final DesiredState desired;
    private final OldWorkers oldWorkers;
    private final StatusBoard board;
    private final Clock clock;
    private final Loop loop;
    private final ErrorRateTracker errorRates = new ErrorRateTracker();

    private volatile @Nullable PassResult latest;
    private volatile boolean isLoading;

    private long certificatesCheckedAt;
    private long expiryCheckedForPid;
    private boolean isReportSaved;

    public StatusMonitor(
            RuntimeApi haproxy, DesiredState desired, OldWorkers oldWorkers, StatusBoard board, Clock clock) {
        this.haproxy = haproxy;
        this.desired = desired;
        this.oldWorkers = oldWorkers;
        this.board = board;
        this.clock = clock;
        this.loop = new Loop("status-monitor", clock, this::step);
    }

    /**
     * Records the result of a pass. The first call starts the loop. A new configuration is reported immediately,
     * because the report of the previous one would suggest that an edit has been applied.
     */
    public void update(PassResult pass) {
        PassResult previous = latest;
        latest = pass;
        isLoading = pass.isLoading();
        if (previous == null) {
            loop.start();
        } else if (previous.renderer() != pass.renderer()
                || !previous.transitionalServices().equals(pass.transitionalServices())
                || !previous.verdict().equals(pass.verdict())) {
            loop.wake();
        }
    }

    /** Saves the state and updates the report without waiting for the next interval. */
    public void wake() {
        loop.wake();
    }

    /** Announces a reload, during which HAProxy stops or pauses its frontends. */
    public void expectReload() {
        isLoading = true;
    }

    private Duration step(long now) throws IOException {
        PassResult pass = Objects.requireNonNull(latest);
        List<String> outages = new ArrayList<>(Stream.ofNullable(pass.outage()).toList());
        var processes = ProcessSearch.of(pass.renderer().config());
        if (pass.worker() != null) {
            try (Session session = haproxy.connect()) {
                errorRates.sample(session, now, clock.now());
                checkCertificates(pass.worker().pid(), session, now);
                outages.addAll(connectionProblems(session));
                processes.calibrate(pass.worker().pid(), session);
            } catch (IOException e) {
                // The reconciler reports an HAProxy that keeps failing to respond.
                log.debug("failed to query HAProxy: error=\"{}\"", e.toString());
            }
        }
        board.setProcessesGone(pass.outage() != null && processes.provesGone(haproxy));
        List<String> problems = new ArrayList<>(outages);
        problems.addAll(pass.problems());
        try {
            saveState();
        } catch (IOException e) {
            problems.add("failed to save cached instances: " + DurableFiles.explain(e));
        }
        if (Thread.currentThread().isInterrupted()) {
            return Loop.UNTIL_WOKEN;
        }
        List<String> withoutWriter = pass.services().stream()
                .filter(view -> lacksWriter(view, pass))
                .map(view -> view.service().key())
                .toList();
        String backend = problems.isEmpty() && !withoutWriter.isEmpty() ? withoutWriter.getFirst() : null;
        for (String key : withoutWriter) {
            problems.add(key + ": no writer: no instance is healthy, or the writer fails HAProxy's check");
        }
        if (pass.worker() == null && problems.isEmpty()) {
            // HAProxy is starting or briefly silent. A report would show every server as missing.
            return INTERVAL;
        }
        // This risk can last for a long time, so it must not hide a failure.
        Stream.ofNullable(pass.limitProblem()).forEach(problems::add);
        if (problems.isEmpty()) {
            if (board.clearProblem()) {
                log.info("all reconciliation problems are resolved");
            }
        } else if (board.recordProblem(problems.getFirst(), backend, outages.isEmpty())) {
            log.warn("reconciliation found problems: error=\"{}\"", String.join("; ", problems));
        }
        isReportSaved &= !board.update(pass, outages.isEmpty() && pass.isInSync(), errorRates);
        if (!isReportSaved) {
            board.save();
            isReportSaved = true;
        }
        pass.verdict().save(pass.renderer().config().dataDir());
        return INTERVAL;
    }

    private static boolean lacksWriter(View view, PassResult pass) {
        return view.service().balancing().singleWriter()
                && view.isKnown()
                && (view.instances().isEmpty()
                        || pass.slots(view.service().key()).stream()
                                .anyMatch(slot -> slot.isInService() && slot.health() == Health.FAILED));
    }

    /** Looks for expiring certificates once a minute, and after each reload. */
    private void checkCertificates(long pid, Session session, long now) throws IOException {
        boolean isDue =
                pid != expiryCheckedForPid || now - certificatesCheckedAt >= CERTIFICATE_CHECK_INTERVAL.toNanos();
        if (isDue && !isLoading) {
            board.setExpiringCertificates(
                    Certificates.expiringBefore(clock.now().plus(CERTIFICATE_WARNING_PERIOD), session));
            expiryCheckedForPid = pid;
            certificatesCheckedAt = now;
        }
    }

    private List<String> connectionProblems(Session session) throws IOException {
        boolean wasLoading = isLoading;
        List<String> problems = Statistics.closedFrontends(session);
        String info = session.send("show info");
        if (wasLoading || isLoading || Session.field(info, "Stopping") != 0) {
            return List.of();
        }
        long open = Session.field(info, "CurrConns");
        if (open > 0 && open >= Session.field(info, "Maxconn")) {
            problems.add(("HAProxy has reached its connection limit with %d open connections; increase "
                            + "haproxy.max_connections, or increase maxconn if you set it in HAProxy's global section")
                    .formatted(open));
        }
        return problems;
    }

    private void saveState() throws IOException {
        desired.save();
        oldWorkers.save();
    }

    /** Stops the loop, and saves the state once more. */
    @Override
    public void close() {
        loop.close();
        try {
            if (latest != null) {
                saveState();
            }
        } catch (IOException e) {
            log.warn("failed to save cached instances: error=\"{}\"", DurableFiles.explain(e));
        }
    }
}
