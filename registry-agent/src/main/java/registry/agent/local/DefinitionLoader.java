package registry.agent.local;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckResult;
import registry.agent.check.TtlCheck;
import registry.agent.config.AgentConfig.Checks;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.DefinitionValidator;
import registry.agent.config.ServiceDefinition;
import registry.agent.local.LocalState.Source;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.common.os.HostEnvironment;
import registry.common.task.Clock;
import registry.server.rpc.FieldLimits;

/**
 * The loader for service and check definitions. At startup it loads the configuration files and the
 * stored API registrations. On reload it applies the changes in the files.
 */
record DefinitionLoader(
        Checks config,
        LocalTables localTables,
        LocalStore store,
        LocalChecks localChecks,
        Clock clock) {
    private static final Logger log = LoggerFactory.getLogger(DefinitionLoader.class);

    private static final String RESULT_LOST_OUTPUT =
            "The agent's database was repaired and the last status of this check "
                    + "was lost. Waiting for the next TTL update.";

    void load(Definitions files) {
        validate(files);
        LocalStore.Stored stored = store.load();
        LocalStore.Changes changes = store.changes();
        List<LocalCheck> created = new ArrayList<>();
        for (ServiceDefinition service : files.services()) {
            created.addAll(put(service, CheckIds.ofService(service), Source.FILE));
        }
        Set<String> takenOver = new TreeSet<>(LocalTables.ID_ORDER);
        for (ServiceDefinition service : stored.services()) {
            LocalService fromFile = localTables.serviceEntry(service.id());
            if (fromFile == null) {
                // Add the service without checks. Its checks are stored as separate rows with their
                // assigned IDs, and are loaded below.
                created.addAll(put(service, List.of(), Source.API));
            } else {
                changes.deleteService(service.id());
                if (LocalService.isTakeover(service, fromFile.definition)) {
                    takenOver.add(service.id());
                }
            }
        }
        requireServices(files);
        for (CheckDefinition check : files.checks()) {
            var changeSet =
                    localTables.putCheck(
                            Registrant.startup(Source.FILE), CheckIds.withDefaults(check));
            created.addAll(Objects.requireNonNull(changeSet).created());
        }
        for (CheckDefinition check : stored.checks()) {
            if (check.isScript() && !config.enableScripts()) {
                log.warn(
                        "removed script check that was registered through the API, because "
                                + "enable_script_checks is false: check=\"{}\"",
                        check.id());
                changes.deleteCheck(check.id());
                continue;
            }
            LocalCheck existing = localTables.checkEntry(check.id());
            boolean fromFile = existing != null && existing.belongsTo(check.serviceId());
            var registrant = Registrant.startup(MaintenanceMode.sourceOfStored(check));
            ChangeSet changeSet =
                    fromFile || takenOver.contains(check.serviceId())
                            ? null
                            : localTables.putCheck(registrant, check);
            if (changeSet == null || existing != null) {
                changes.deleteCheck(check.id());
            }
            for (LocalCheck createdCheck :
                    changeSet == null ? List.<LocalCheck>of() : changeSet.created()) {
                created.add(createdCheck);
                if (existing != null) {
                    changes.putCheck(createdCheck.definition);
                }
            }
        }
        Optional<String> bootId = HostEnvironment.bootId();
        boolean hasRebooted = stored.bootId().isPresent() && !stored.bootId().equals(bootId);
        if (!stored.bootId().equals(bootId)) {
            changes.putBootId(bootId.orElse(""));
        }
        Set<String> orphanedResults = new HashSet<>(stored.results().keySet());
        for (LocalCheck check : created) {
            orphanedResults.remove(LocalTables.group(check.id()));
            LocalStore.Result result = stored.results().get(LocalTables.group(check.id()));
            if (stored.resultsLost() && check.isTtl()) {
                // The stored results were lost, so start the check as critical. The initial status
                // from its definition could mark a failed instance as healthy.
                result =
                        new LocalStore.Result(
                                HealthCheck.CRITICAL,
                                RESULT_LOST_OUTPUT,
                                clock.now().toEpochMilli(),
                                0);
                changes.putResult(check.id(), result);
            }
            restore(check, result);
            CheckResult fresh = hasRebooted ? check.insteadOfOutdatedResult() : null;
            if (fresh != null) {
                result =
                        new LocalStore.Result(
                                fresh.status(), fresh.output(), clock.now().toEpochMilli(), 0);
                changes.putResult(check.id(), result);
                restore(check, result);
            }
        }
        if (stored.resultsLost()) {
            changes.clearResultsLost();
        }
        orphanedResults.forEach(changes::deleteResult);
        changes.submit();
        created.forEach(localChecks::start);
    }

    private List<LocalCheck> put(
            ServiceDefinition service, List<CheckDefinition> checks, Source source) {
        return localTables.putService(Registrant.startup(source), service, checks, false).created();
    }

    /**
     * Restores the last stored result of a check. A TTL check becomes critical if its stored
     * deadline has passed by at least {@link LocalCheck#deadlineSlack}.
     */
    private void restore(LocalCheck check, LocalStore.@Nullable Result storedResult) {
        check.restored = true;
        if (storedResult == null) {
            return;
        }
        check.hasResult = true;
        check.resultMillis = storedResult.timeMillis();
        check.storedDeadlineMillis = storedResult.deadlineMillis();
        var last = new CheckResult(storedResult.status(), storedResult.output());
        Instant since = null;
        Duration ttl = check.definition.ttl();
        if (check.isTtl()
                && ttl != null
                && !last.status().equals(HealthCheck.CRITICAL)
                && clock.now().toEpochMilli()
                        >= storedResult.deadlineMillis() + LocalCheck.deadlineSlack(ttl)) {
            last = TtlCheck.expiredResult(last.output());
            since = LocalCheck.now(clock);
        }
        check.view = ServiceMapper.withResult(check.view, last.status(), since, last.output());
        if (last.status().equals(HealthCheck.CRITICAL)) {
            check.isCritical = true;
            check.criticalSinceNanos = clock.nanos();
        }
    }

    void reload(Definitions files) {
        validate(files);
        requireServices(files);
        Set<String> services = new TreeSet<>(LocalTables.ID_ORDER);
        files.services().forEach(service -> services.add(service.id()));
        for (LocalService entry : localTables.allServices()) {
            String id = entry.definition.id();
            if (entry.source == Source.FILE && !services.contains(id)) {
                localChecks.change(() -> removeUnlessReplaced(entry), all -> all.deleteService(id));
            }
        }
        for (ServiceDefinition service : files.services()) {
            LocalService entry = localTables.serviceEntry(service.id());
            if (entry == null || entry.source != Source.FILE || !entry.definition.equals(service)) {
                List<CheckDefinition> checks = CheckIds.ofService(service);
                localChecks.change(
                        () -> localTables.putService(Registrant.RELOAD, service, checks, false),
                        all -> all.deleteService(service.id()));
            }
        }
        reloadChecks(files.checks().stream().map(CheckIds::withDefaults).toList());
    }

    private @Nullable ChangeSet removeUnlessReplaced(LocalService service) {
        String id = service.definition.id();
        return localTables.serviceEntry(id) == service
                ? localTables.removeService(Authority.Agent.INSTANCE, id)
                : null;
    }

    /**
     * Replaces the standalone checks of the configuration files in a single change. Anti-entropy
     * therefore never sees a check as missing while the check moves between two services that both
     * remain registered.
     */
    private void reloadChecks(List<CheckDefinition> checks) {
        localChecks.change(() -> replaceFileChecks(checks), all -> {});
    }

    private ChangeSet replaceFileChecks(List<CheckDefinition> checks) {
        var changeSet = new ChangeSet(null);
        Set<String> desiredIds = new TreeSet<>(LocalTables.ID_ORDER);
        checks.forEach(check -> desiredIds.add(CheckIds.qualifiedId(check)));
        for (LocalCheck entry : localTables.allChecks()) {
            CheckDefinition check = entry.definition;
            if (entry.source == Source.FILE
                    && !entry.embedded
                    && !desiredIds.contains(check.id())
                    && !desiredIds.contains(CheckIds.qualifiedId(check))) {
                changeSet.append(localTables.removeCheck(Authority.Agent.INSTANCE, check.id()));
            }
        }
        for (CheckDefinition check : checks) {
            changeSet.append(localTables.putCheck(Registrant.RELOAD, check));
        }
        return changeSet;
    }

    private void validate(Definitions files) {
        for (ServiceDefinition service : files.services()) {
            try {
                validate(service, CheckIds.ofService(service), Source.FILE);
            } catch (ApiException e) {
                throw ApiException.rejected(
                        "Failed to register service '" + service.id() + "': " + e.text());
            }
        }
        files.checks().forEach(check -> validate(check, Source.FILE));
    }

    void validate(ServiceDefinition service, List<CheckDefinition> checks, Source source) {
        DefinitionValidator.validateTaggedAddresses(service.taggedAddresses())
                .ifPresent(error -> {
                    throw ApiException.rejected(error);
                });
        if (source == Source.API) {
            FieldLimits.check(ServiceMapper.nodeService(ServiceMapper.agentService(service, "")));
        }
        checks.forEach(check -> validate(check, source));
    }

    /**
     * Validates a check before registration.
     *
     * <p>The {@link FieldLimits} are enforced only for API registrations. Enforcing them for a
     * configuration file would make the whole configuration fail to load. Instead, the servers
     * later reject only the oversized definition, and the agent's other services are not affected.
     *
     * @throws ApiException REFUSED for a script check that is not allowed from this source;
     *     BAD_REQUEST if a limit is exceeded, or if an API registration uses a reserved ID
     */
    void validate(CheckDefinition check, Source source) {
        if (source == Source.API) {
            CheckIds.requireUnreserved(check.id());
            FieldLimits.check(ServiceMapper.healthCheck(check, "", null));
        }
        if (!check.isScript() || config.enableScripts()) {
            return;
        }
        if (source == Source.API) {
            throw ApiException.rejected(
                    "Scripts are disabled on this agent from remote calls; to enable, configure 'enable_script_checks' to true");
        }
        if (!config.enableLocalScripts()) {
            throw ApiException.rejected(
                    "Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true");
        }
    }

    /**
     * Verifies that the service of each standalone check exists, either in a configuration file or
     * as an API registration.
     */
    private void requireServices(Definitions files) {
        Set<String> known = new TreeSet<>(LocalTables.ID_ORDER);
        files.services().forEach(service -> known.add(service.id()));
        for (LocalService entry : localTables.allServices()) {
            if (entry.source == Source.API) {
                known.add(entry.definition.id());
            }
        }
        for (CheckDefinition check : files.checks()) {
            if (!check.serviceId().isEmpty() && !known.contains(check.serviceId())) {
                throw ApiException.rejected(
                        "Failed to register check '%s': ServiceID \"%s\" does not exist"
                                .formatted(check.name(), check.serviceId()));
            }
        }
    }
}
