package registry.server.judgement;

import static registry.api.Judgement.State.DOWN;
import static registry.api.Judgement.State.FLAPPING;
import static registry.api.Judgement.State.MAINTENANCE;
import static registry.api.Judgement.State.UNKNOWN;
import static registry.api.Judgement.State.DEGRADED;
import static registry.api.Judgement.State.HEALTHY;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.Judgement;
import registry.api.Judgement.Cause;
import registry.api.Judgement.Finding;
import registry.api.Judgement.Subject;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.HistoryTable;
import registry.server.catalog.Instance;
import registry.server.judgement.CompanionReport.Backend;
import registry.server.kv.KvTable;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * Judges one state of the catalogue by what a client of the services gets. A service is down when
 * no instance can be used, whatever the reason; it flaps when a check changes all the time; it is
 * degraded when some instances fail or warn. An instance counts as its worst check and that of its
 * node.
 */
final class Judge {
    /** Where the companions of HAProxy keep their reports, see docs/haproxy.md. */
    static final String COMPANIONS = "registry-haproxy/";

    /** A check that changes more often than this in a minute flaps. */
    private static final int FLAPS = 4;

    private static final Duration FLAP_TIME = Duration.ofMinutes(1);

    /** A service of whose requests so many percent fail is down for its clients. */
    static final int ALL_FAIL = 90;

    /** The servers' own service, which {@link Servers} speaks for. */
    private static final String SERVERS = "consul";

    /** Why a server does not take part. */
    enum Absence {
        UNREACHABLE,
        WITHOUT_DATA,
        CLOSED,
        OUT_OF_STEP
    }

    /**
     * @param since {@link Instant#EPOCH} when that is not known, as to a new leader
     */
    record Absent(Absence how, Instant since) {}

    /**
     * The servers that keep the catalogue, as one of them sees them.
     *
     * @param leader whether there is one that answers
     * @param count 0 before the cluster is bootstrapped
     * @param absent those that do not take part, by name
     * @param closed the addresses of others that run and do not answer
     */
    record Servers(
            boolean leader,
            int count,
            SortedMap<String, Absent> absent,
            SortedSet<String> closed) {}

    /** A backend whose requests fail although the checks may pass. */
    record Failing(String haproxy, int percent, List<String> servers) {}

    private final State state;
    private final Servers servers;
    private final Set<String> cutOff;
    private final Instant now;
    private final String alwaysListed;

    /**
     * Changes of the last minute, newest first, by check; only of those that flap. A machine that
     * is replaced, or restored data, registers checks anew, which is no change.
     */
    private final Map<String, List<HealthChange>> changes;

    private final List<CompanionReport> companions;

    /** The worst of each service, by its name. */
    private final Map<String, Failing> failing = new HashMap<>();

    private final Map<String, Finding> services = new TreeMap<>();

    /** Names of the services that a node keeps instances of from being well, by node. */
    private final Map<String, TreeSet<String>> lostWith = new HashMap<>();

    /**
     * @param cutOff nodes whose machines do not answer
     * @param alwaysListed a service that is told of even if it is well; empty for none
     */
    Judge(State state, Servers servers, Set<String> cutOff, Instant now, String alwaysListed) {
        this.state = state;
        this.alwaysListed = alwaysListed;
        this.servers = servers;
        this.cutOff = cutOff;
        this.now = now;
        this.changes =
                state.table(HistoryTable.CHANGES).rows().descendingMap().values().stream()
                        .takeWhile(change -> change.time().isAfter(now.minus(FLAP_TIME)))
                        .filter(change -> !change.checkId().isEmpty())
                        .filter(change -> !change.from().isEmpty() && !change.to().isEmpty())
                        .collect(Collectors.groupingBy(c -> Keys.join(c.node(), c.checkId())));
        changes.values().removeIf(each -> each.size() <= FLAPS);
        this.companions =
                KvTable.list(state, COMPANIONS).stream().flatMap(CompanionReport::of).toList();
        for (CompanionReport each : companions) {
            each.own()
                    .filter(backend -> each.runs() && backend.failedPercent() > 0)
                    .forEach(backend ->
                            failing.merge(
                                    backend.service(),
                                    new Failing(
                                            each.node(),
                                            backend.failedPercent(),
                                            backend.failingServers()),
                                    (one, other) -> one.percent() < other.percent() ? other : one));
        }
        state.table(CatalogTable.INSTANCES)
                .groups(CatalogTable.BY_NAME)
                .forEach((name, instances) -> {
                    if (!name.equals(SERVERS) || alwaysListed.equalsIgnoreCase(SERVERS)) {
                        services.put(name, ofService(instances.values()));
                    }
                });
    }

    /**
     * @param others what was found beside the catalogue
     */
    Judgement judgement(List<Finding> others) {
        List<Finding> problems = new ArrayList<>(others);
        if (!servers.leader() || !servers.absent().isEmpty()) {
            problems.add(ofServers());
        }
        services.values().stream()
                .filter(each ->
                        each.state() != HEALTHY || each.name().equalsIgnoreCase(alwaysListed))
                .forEach(problems::add);
        for (CompanionReport each : companions) {
            HealthCheck agent = CatalogTable.check(state, each.node(), HealthCheck.SERF_HEALTH);
            (each.runs()
                            ? each.finding(services, now)
                            : each.silence(agent, cutOff.contains(each.node()), now))
                    .ifPresent(problems::add);
        }
        state.table(CatalogTable.NODES)
                .rows()
                .forEach((key, node) -> ofNode(key, node.node()).ifPresent(problems::add));
        problems.sort(
                Comparator.comparing(Finding::state)
                        .thenComparing(Finding::kind)
                        .thenComparingDouble(this::usable));
        boolean complete = !state.hasHidden();
        Judgement.State worst = problems.isEmpty() ? HEALTHY : problems.getFirst().state();
        return new Judgement(
                worst == HEALTHY && !complete ? UNKNOWN : worst,
                Wording.summary(problems, complete, services.size()),
                servers.leader(),
                complete,
                services.size(),
                problems);
    }

    /** The share of a service's instances that answer its clients. */
    private double usable(Finding finding) {
        return failing.containsKey(finding.name())
                ? 0
                : (double) finding.healthy() / Math.max(1, finding.instances());
    }

    private Finding ofServers() {
        Instant since =
                servers.absent().values().stream()
                        .map(Absent::since)
                        .filter(time -> time.isAfter(Instant.EPOCH))
                        .max(Comparator.naturalOrder())
                        .orElse(null);
        List<Cause> silent =
                (servers.leader() ? servers.absent().keySet() : Set.<String>of())
                        .stream()
                                .map(name ->
                                        CatalogTable.check(state, name, HealthCheck.SERF_HEALTH))
                                .filter(check -> check != null && trouble(check) != Trouble.NONE)
                                .map(check -> cause(check, List.of()))
                                .toList();
        Judgement.State is = servers.leader() ? DEGRADED : DOWN;
        String text = Wording.servers(servers);
        return new Finding(is, Subject.SERVERS, "", text, since, 0, 0, false, silent);
    }

    /**
     * What a check does to the instances that it counts for. Each one explains those before it: on
     * an unreachable node all checks fail.
     */
    enum Trouble {
        NONE,
        WARNING,
        FLAPPING,
        /** It flaps, and fails at the moment. */
        FLAPPING_CRITICAL,
        CRITICAL,
        MAINTENANCE,
        UNREACHABLE;

        boolean isWorseThan(Trouble other) {
            return compareTo(other) > 0;
        }
    }

    private Trouble trouble(HealthCheck check) {
        boolean critical = check.status().equals(HealthCheck.CRITICAL);
        if (critical && check.checkId().equals(HealthCheck.SERF_HEALTH)) {
            return Trouble.UNREACHABLE;
        } else if (critical && check.isMaintenance()) {
            return Trouble.MAINTENANCE;
        } else if (!changesOf(check).isEmpty()) {
            return critical ? Trouble.FLAPPING_CRITICAL : Trouble.FLAPPING;
        } else if (critical) {
            return Trouble.CRITICAL;
        }
        return check.status().equals(HealthCheck.PASSING) ? Trouble.NONE : Trouble.WARNING;
    }

    private List<HealthChange> changesOf(HealthCheck check) {
        return changes.isEmpty()
                ? List.of()
                : changes.getOrDefault(Keys.join(check.node(), check.checkId()), List.of());
    }

    /** The first of the worst; null when all pass. */
    private @Nullable HealthCheck worst(Collection<HealthCheck> checks) {
        return checks.stream()
                .filter(check -> trouble(check) != Trouble.NONE)
                .max(Comparator.comparing(this::trouble))
                .orElse(null);
    }

    private Finding ofService(Collection<Instance> instances) {
        String name = instances.iterator().next().service().service();
        Map<HealthCheck, List<String>> causes = new HashMap<>();
        List<Trouble> troubles = new ArrayList<>();
        for (Instance instance : instances) {
            // Those of the node first: they explain the others.
            var checks = new ArrayList<>(CatalogTable.nodeChecks(state, instance.node()));
            checks.addAll(CatalogTable.ownChecks(state, instance));
            HealthCheck worst = worst(checks);
            troubles.add(worst == null ? Trouble.NONE : trouble(worst));
            if (worst != null) {
                causes.computeIfAbsent(worst, first -> new ArrayList<>())
                        .add(instance.service().id());
                if (worst.serviceId().isEmpty()) {
                    lostWith.computeIfAbsent(instance.node(), first -> new TreeSet<>()).add(name);
                }
            }
        }
        int healthy = Collections.frequency(troubles, Trouble.NONE);
        Judgement.State is = state(troubles);
        Set<String> backups = is == DOWN ? backups(name) : Set.of();
        if (!backups.isEmpty()) {
            is = DEGRADED;
        }
        Failing failed = is == DOWN ? null : failing.get(name);
        if (failed != null) {
            is = failed.percent() < ALL_FAIL ? DEGRADED : DOWN;
        }
        String text =
                failed == null
                        ? Wording.service(name, is, troubles, backups)
                        : Wording.failing(name, is, failed);
        Comparator<Instant> first = Comparator.naturalOrder();
        Instant since =
                causes.keySet().stream()
                        .map(HealthCheck::since)
                        .filter(Objects::nonNull)
                        .min(is == DOWN ? first.reversed() : first)
                        .orElse(null);
        int all = troubles.size();
        // The problems about nodes name it.
        boolean suppressed =
                failed == null
                        && backups.isEmpty()
                        && is != DOWN
                        && is != HEALTHY
                        && causes.keySet().stream().allMatch(each -> each.serviceId().isEmpty());
        return new Finding(
                is, Subject.SERVICE, name, text, since, healthy, all, suppressed, causes(causes));
    }

    private static Judgement.State state(List<Trouble> instances) {
        if (Collections.min(instances).isWorseThan(Trouble.FLAPPING)) {
            return DOWN;
        } else if (instances.contains(Trouble.FLAPPING)
                || instances.contains(Trouble.FLAPPING_CRITICAL)) {
            return FLAPPING;
        } else if (Collections.max(instances) == Trouble.NONE) {
            return HEALTHY;
        }
        return instances.stream()
                        .allMatch(each -> each == Trouble.NONE || each == Trouble.MAINTENANCE)
                ? MAINTENANCE
                : DEGRADED;
    }

    /** What serves a service without a usable instance, if its clients notice nothing. */
    private Set<String> backups(String service) {
        Set<String> backups =
                companions.stream()
                        .filter(CompanionReport::runs)
                        .flatMap(CompanionReport::own)
                        .filter(each -> each.service().equals(service))
                        .map(Backend::backup)
                        .collect(Collectors.toCollection(TreeSet::new));
        return backups.contains("") ? Set.of() : backups;
    }

    private List<Cause> causes(Map<HealthCheck, List<String>> instances) {
        return instances.entrySet().stream()
                .sorted(
                        Comparator.comparing((Map.Entry<HealthCheck, List<String>> each) ->
                                        trouble(each.getKey()).isWorseThan(Trouble.WARNING))
                                .thenComparing(each -> each.getValue().size())
                                .thenComparing(each -> String.valueOf(each.getKey().since()))
                                .reversed())
                .limit(Finding.MAX_CAUSES)
                .map(each -> cause(each.getKey(), each.getValue()))
                .toList();
    }

    private Cause cause(HealthCheck check, List<String> instances) {
        List<HealthChange> flaps = changesOf(check);
        String output = check.isMaintenance() ? check.notes() : check.output();
        if (!flaps.isEmpty() && check.status().equals(HealthCheck.PASSING)) {
            output =
                    flaps.stream()
                            .filter(change -> !change.to().equals(HealthCheck.PASSING))
                            .map(HealthChange::output)
                            .findFirst()
                            .orElse("");
        }
        return new Cause(
                check.node(),
                check.checkId(),
                check.name(),
                check.status(),
                check.since(),
                HealthChange.firstLine(output),
                flaps.size(),
                instances,
                Wording.remediation(check));
    }

    private boolean isDown(String service) {
        Finding found = services.get(Keys.fold(service));
        return found != null && found.state() == DOWN;
    }

    /** A node that is not well, with the services that it took along. */
    private Optional<Finding> ofNode(String key, String name) {
        HealthCheck worst = worst(CatalogTable.nodeChecks(state, key));
        if (worst == null) {
            return Optional.empty();
        }
        Trouble trouble = trouble(worst);
        Set<String> lost = lostWith.getOrDefault(key, new TreeSet<>());
        List<String> down = lost.stream().filter(this::isDown).toList();
        List<String> degraded = new ArrayList<>(trouble == Trouble.WARNING ? Set.of() : lost);
        degraded.removeAll(down);
        Cause cause = cause(worst, List.of());
        return Optional.of(
                new Finding(
                        !down.isEmpty() ? DOWN : worst.isMaintenance() ? MAINTENANCE : DEGRADED,
                        Subject.NODE,
                        name,
                        Wording.node(name, trouble, cause, down, degraded),
                        worst.since(),
                        0,
                        0,
                        // The finding about the servers names it.
                        lost.isEmpty() && servers.absent().containsKey(name),
                        List.of(cause)));
    }
}
