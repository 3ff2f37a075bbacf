package registry.cli.agent;

import static registry.cli.client.AgentConnection.decode;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.AgentService;
import registry.api.BackendStatus;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.Node;
import registry.api.Recheck;
import registry.api.ServiceEntry;
import registry.api.duration.GoDuration;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.GracefulShutdown;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.os.ShellWords;
import registry.common.task.Clock;
import registry.server.health.summary.RejectedRegistrations;

/**
 * {@code maint} with {@code -wait}, {@code -min-passing} or {@code -haproxy}: a change of an instance's maintenance
 * mode that succeeds only when the catalog confirms it. The agent alone also accepts a change that it cannot send to
 * the servers.
 *
 * <ol>
 *   <li>Read the instance from the agent. Fail if its node is in maintenance, or if it is in maintenance for another
 *       reason. Maintenance for the same reason is an earlier attempt, for which steps 2 and 5 are skipped.
 *   <li>Before a drain, require that enough other instances pass.
 *   <li>Change the maintenance mode on the agent.
 *   <li>Poll until the instance is drained or passing, both on the agent and in the catalog. The catalog alone could
 *       still show an earlier state.
 *   <li>After a drain, repeat step 2. Catalog reads are consistent, so of two concurrent drains, at least the later one
 *       sees the other. Both may fail.
 *   <li>If one of steps 3 to 5 fails or is interrupted, undo the change. This needs only the agent, and no quorum.
 * </ol>
 *
 * <p>With {@code -haproxy}, step 1 requires a report that names the service. Steps 4 and 5 then run a second time, in
 * which step 4 also waits for each backend. The first count undoes concurrent drains without that long wait. Before it
 * ends the maintenance, the command waits until the instance's checks have passed again.
 */
final class ConfirmedMaintenance {
    private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

    /** Longer than the agent waits for a leader, so that the agent's error is reported instead of a timeout. */
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);

    /** Allows for the request in progress, and for the two requests of the undo. */
    private static final Duration SHUTDOWN_TIMEOUT = REQUEST_TIMEOUT.multipliedBy(3);

    private final Terminal terminal;
    private final AgentConnection agent;
    private final String errorPrefix;
    private final Clock clock = Clock.SYSTEM;
    private final boolean enable;
    private final String id;
    private final String reason;
    private final Duration timeout;
    private final int minPassing;
    private final boolean awaitsHaproxy;

    /** The start of the first wait. All waits share the timeout. */
    private @Nullable Long waitStartNanos;

    /** The value of {@link Recheck#since}, or an empty string before the first response. */
    private String recheckSince = "";

    private String lastProgress = "";

    /** The agent's node, once a check has named it. That check may be the maintenance that this command ends. */
    private @Nullable String knownNode;

    /** The agent's view of the instance. The node's checks are included. */
    private record LocalInstance(AgentService service, List<HealthCheck> checks) {
        private String name() {
            return service.service();
        }

        private boolean is(String node, ServiceEntry entry) {
            return entry.node().node().equalsIgnoreCase(node)
                    && entry.service().id().equalsIgnoreCase(service.id());
        }
    }

    /** One poll, which throws a {@link CommandException} until its condition holds. */
    private interface Attempt {
        LocalInstance run() throws InterruptedException;
    }

    /** Validates the flags, and sends no request. */
    ConfirmedMaintenance(Flags flags, Terminal terminal, AgentConnection agent, String errorPrefix) {
        this.terminal = terminal;
        this.agent = agent;
        this.errorPrefix = errorPrefix;
        enable = flags.isOn("enable");
        id = flags.get("service");
        reason = flags.get("reason");
        timeout = flags.duration("wait", "1m");
        minPassing = flags.number("min-passing", 0, 0);
        awaitsHaproxy = flags.isOn("haproxy");
        if (id.isEmpty() || reason.isEmpty()) {
            throw CommandException.usageError("-wait, -min-passing and -haproxy require -service and -reason");
        }
        if (!enable && flags.isGiven("min-passing")) {
            throw CommandException.usageError("-min-passing requires -enable");
        }
        if (flags.isOn("stale")) {
            throw CommandException.usageError("-wait, -min-passing and -haproxy cannot be combined with -stale");
        }
    }

    /** Performs the steps in the class comment. */
    void run() {
        try (var shutdown = new GracefulShutdown(SHUTDOWN_TIMEOUT)) {
            LocalInstance instance;
            try {
                instance = readLocal();
            } catch (CommandException | InterruptedException e) {
                throw withNote(e, "To check the connection, the token and the ID, run: registry services list");
            }
            rememberNode(instance);
            rejectOtherMaintenance(instance);
            try {
                change(instance, shutdown);
            } catch (CommandException | InterruptedException e) {
                throw withNote(
                        e,
                        "To see the state of the service, run: registry why " + ShellWords.argument(instance.name()));
            }
        }
    }

    private void rejectOtherMaintenance(LocalInstance instance) {
        for (HealthCheck check : instance.checks()) {
            if (check.isMaintenance() && !isOwnMaintenance(check)) {
                boolean isNode = check.serviceId().isEmpty();
                throw failure(
                        "the %s is already in maintenance: %s\nWhen that work is complete, run: registry maint -disable%s"
                                .formatted(
                                        isNode ? "node" : "instance",
                                        check.notes(),
                                        isNode ? "" : " -service=" + ShellWords.quote(id)));
            }
        }
    }

    private void change(LocalInstance instance, GracefulShutdown shutdown) throws InterruptedException {
        boolean isChange = hasOwnMaintenance(instance.checks()) != enable;
        if (isChange) {
            requireOthersPassing(instance);
        }
        if (awaitsHaproxy) {
            prepare(instance);
        }
        try {
            setMaintenance(enable);
            awaitAndCountOthers(this::confirmCatalog, isChange);
            if (awaitsHaproxy) {
                awaitAndCountOthers(this::confirmBackends, isChange);
            }
        } catch (CommandException | InterruptedException e) {
            shutdown.beginCleanup();
            throw withNote(e, isChange ? undo() : "Maintenance was already " + describe(enable) + ".");
        }
    }

    private void awaitAndCountOthers(Attempt confirmation, boolean isChange) throws InterruptedException {
        LocalInstance confirmed = await(confirmation);
        if (isChange) {
            requireOthersPassing(confirmed);
        }
    }

    private void requireOthersPassing(LocalInstance instance) throws InterruptedException {
        if (minPassing == 0) {
            return;
        }
        HealthSummary summary = get("/v1/health/summary", new UrlQuery(), HealthSummary.class);
        if (!summary.leader()) {
            // Such a summary may omit the rejected registrations.
            throw failure("the cluster has no leader");
        }
        String node = node();
        long others = readCatalog(instance)
                .filter(entry -> !instance.is(node, entry))
                .filter(entry -> entry.checks().stream().allMatch(HealthCheck::isPassing))
                .filter(entry -> !RejectedRegistrations.mayBeOutdated(entry, summary))
                .count();
        if (others < minPassing) {
            throw failure("too few other instances of %s are passing: found %d, but -min-passing is %d"
                    .formatted(instance.name(), others, minPassing));
        }
    }

    /** Fails early if no HAProxy reports the service. Before a return, waits for new check results. */
    private void prepare(LocalInstance instance) throws InterruptedException {
        try {
            var _ = readBackends(instance);
            if (!enable) {
                var _ = await(this::recheck);
            }
        } catch (CommandException | InterruptedException e) {
            throw withNote(e, "Maintenance is still " + describe(hasOwnMaintenance(instance.checks())) + ".");
        }
    }

    private LocalInstance recheck() throws InterruptedException {
        var query = new UrlQuery().addIfNotEmpty("since", recheckSince);
        Response response = send("PUT", UrlQuery.path("/v1/agent/service/recheck/", id), query);
        Recheck recheck = decode(agent.requireOk(errorPrefix, response).body(), Recheck.class);
        recheckSince = recheck.since();
        LocalInstance instance = readLocal();
        requireTargetState(
                "on the agent",
                instance.checks().stream()
                        .filter(check -> !isOwnMaintenance(check))
                        .toList());
        if (!recheck.pending().isEmpty()) {
            throw failure("check %s has not passed since this command started"
                    .formatted(recheck.pending().getFirst()));
        }
        return instance;
    }

    /** Returns the agent's view of the instance at the time of the successful attempt. */
    private LocalInstance await(Attempt attempt) throws InterruptedException {
        if (waitStartNanos == null) {
            waitStartNanos = clock.nanos();
        }
        long startNanos = waitStartNanos;
        while (true) {
            try {
                return attempt.run();
            } catch (CommandException e) {
                if (clock.nanos() - startNanos >= timeout.toNanos()) {
                    throw withNote(e, "Timed out after " + GoDuration.format(timeout) + ".");
                }
                showProgress(e);
            }
            clock.sleep(POLL_INTERVAL);
        }
    }

    private void showProgress(CommandException obstacle) {
        String progress = obstacle.text().lines().findFirst().orElse("").replace(errorPrefix, "Waiting");
        if (awaitsHaproxy && terminal.isErrTty() && !progress.equals(lastProgress)) {
            terminal.printError(progress);
            lastProgress = progress;
        }
    }

    private LocalInstance confirmCatalog() throws InterruptedException {
        LocalInstance instance = readLocal();
        rememberNode(instance);
        requireTargetState("on the agent", instance.checks());
        String node = node();
        ServiceEntry entry = readCatalog(instance)
                .filter(each -> instance.is(node, each))
                .findAny()
                .orElseThrow(
                        () -> failure("the instance is not in the catalog, or the token lacks node:read on " + node));
        requireTargetState("in the catalog", entry.checks());
        return instance;
    }

    private LocalInstance confirmBackends() throws InterruptedException {
        LocalInstance instance = confirmCatalog();
        List<BackendStatus> backends = readBackends(instance);
        BackendStatus.State target = enable ? BackendStatus.State.DRAINED : BackendStatus.State.READY;
        for (BackendStatus backend : backends) {
            if (backend.state() != target && backend.state() != BackendStatus.State.STOPPED) {
                throw failure(backend);
            }
        }
        backends.stream()
                .filter(backend -> backend.state() == BackendStatus.State.STOPPED)
                .map(BackendObstacle::nameOf)
                .distinct()
                .forEach(name -> terminal.printError("Warning: Skipped " + name + ", which has stopped."));
        return instance;
    }

    /** Returns at least one backend. */
    private List<BackendStatus> readBackends(LocalInstance instance) throws InterruptedException {
        UrlQuery query = consistent().add("node", node()).add("instance", id);
        String path = UrlQuery.path("/v1/health/haproxy/", instance.name());
        List<BackendStatus> backends = List.of(get(path, query, BackendStatus[].class));
        if (backends.isEmpty()) {
            throw failure("no HAProxy reports a backend for " + instance.name()
                    + "\nTo see the backends of a load balancer, run on its node: registry-haproxy status");
        }
        return backends;
    }

    private void requireTargetState(String place, List<HealthCheck> checks) {
        if (enable && !hasOwnMaintenance(checks)) {
            throw failure("the maintenance is missing " + place);
        }
        for (HealthCheck check : checks) {
            if (!enable && !check.isPassing()) {
                throw failure("check %s is %s %s".formatted(check.checkId(), check.status(), place));
            }
        }
    }

    /** Returns a sentence that reports the outcome. */
    private String undo() throws InterruptedException {
        try {
            // The change may have been denied, or another client may have replaced the maintenance.
            if (hasOwnMaintenance(readLocal().checks()) != enable) {
                return "There is no change to undo.";
            }
            setMaintenance(!enable);
            return "Maintenance is " + describe(!enable) + " again on the agent.";
        } catch (CommandException e) {
            return "%s\nThe change may still be in effect. To undo it, run: registry maint %s -service=%s"
                    .formatted(
                            e.text(),
                            enable ? "-disable" : "-enable -reason=" + ShellWords.quote(reason),
                            ShellWords.quote(id));
        }
    }

    private boolean hasOwnMaintenance(List<HealthCheck> checks) {
        return checks.stream().anyMatch(this::isOwnMaintenance);
    }

    private boolean isOwnMaintenance(HealthCheck check) {
        return check.checkId().startsWith(HealthCheck.SERVICE_MAINTENANCE_PREFIX)
                && check.notes().equals(reason);
    }

    /** Returns the name of the agent's node. {@code /v1/agent/self} would require {@code agent:read}. */
    private String node() throws InterruptedException {
        if (knownNode != null) {
            return knownNode;
        }
        Node[] nodes = get("/v1/catalog/nodes", consistent().add("near", "_agent"), Node[].class);
        if (nodes.length == 0) {
            throw failure("the token lacks node:read on this node");
        }
        return nodes[0].node();
    }

    private LocalInstance readLocal() throws InterruptedException {
        Response response = send("GET", UrlQuery.path("/v1/agent/health/service/id/", id), new UrlQuery());
        if (response.status() == 404) {
            throw failure("no service with ID \"%s\" is registered with this agent".formatted(id));
        }
        // This endpoint also uses the status code to report that the instance is not passing.
        if (response.header("X-Consul-Reason").isEmpty()) {
            agent.requireOk(errorPrefix, response);
        }
        return decode(response.body(), LocalInstance.class);
    }

    private void rememberNode(LocalInstance instance) {
        instance.checks().forEach(check -> knownNode = check.node());
    }

    private Stream<ServiceEntry> readCatalog(LocalInstance instance) throws InterruptedException {
        String path = UrlQuery.path("/v1/health/service/", instance.name());
        return Stream.of(get(path, consistent(), ServiceEntry[].class));
    }

    private void setMaintenance(boolean isEnabled) throws InterruptedException {
        var query = new UrlQuery().add("enable", String.valueOf(isEnabled)).addIf(isEnabled, "reason", reason);
        agent.requireOk(errorPrefix, send("PUT", UrlQuery.path("/v1/agent/service/maintenance/", id), query));
    }

    private <T> T get(String path, UrlQuery query, Class<T> type) throws InterruptedException {
        return decode(agent.requireOk(errorPrefix, send("GET", path, query)).body(), type);
    }

    /** Lets a request finish before it reacts to an interrupt, because the undo could overtake an abandoned write. */
    private Response send(String method, String path, UrlQuery query) throws InterruptedException {
        var response = CompletableFuture.supplyAsync(
                () -> agent.send(errorPrefix, method, path, query, new byte[0], REQUEST_TIMEOUT),
                task -> clock.start("maint", task));
        try {
            response.join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof CommandException cause ? cause : e;
        }
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        return response.resultNow();
    }

    private static UrlQuery consistent() {
        return new UrlQuery().add("consistent", "");
    }

    private static String describe(boolean isEnabled) {
        return isEnabled ? "enabled" : "disabled";
    }

    private CommandException failure(BackendStatus backend) {
        var obstacle = BackendObstacle.of(backend);
        return failure(obstacle.cause() + "\n" + obstacle.advice());
    }

    private CommandException failure(String cause) {
        return new CommandException(errorPrefix + ": " + cause);
    }

    /** Adds a line to the message of a failure or an interrupt. */
    private CommandException withNote(Exception e, String note) {
        String message = e instanceof CommandException cause ? cause.text() : errorPrefix + ": interrupted";
        return new CommandException(message + "\n" + note);
    }
}
