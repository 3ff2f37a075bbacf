package registry.agent.local;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.check.AliasCheck;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckResult;
import registry.agent.config.ServiceDefinition;
import registry.api.AgentService;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;

/**
 * The tables of this node's services and checks. Every method holds the one lock, for memory only,
 * and returns to the caller what must be stopped, written, registered or reported afterwards.
 *
 * <p>IDs are case-insensitive, as in the catalogue. A <em>group</em> is registered together: a
 * service with its checks, named by its ID in lower case, or the node's own checks, named "".
 */
final class LocalTables {
    /** The group of the node's own checks. */
    static final String NODE = "";

    static final String SERVICE_CONSUL = "consul";

    private static final String ANONYMOUS_SECRET = "anonymous";

    private final Function<LocalState.Source, String> serviceToken;

    @GuardedBy("this")
    private final SortedMap<String, LocalService> services =
            new TreeMap<>(String.CASE_INSENSITIVE_ORDER);

    @GuardedBy("this")
    private final SortedMap<String, LocalCheck> checks =
            new TreeMap<>(String.CASE_INSENSITIVE_ORDER);

    @GuardedBy("this")
    private final Set<String> nodeChecks = new HashSet<>();

    @GuardedBy("this")
    private final Set<LocalCheck> aliases = new LinkedHashSet<>();

    private final Set<Runnable> watchers = ConcurrentHashMap.newKeySet();

    @GuardedBy("this")
    private Node node;

    LocalTables(Node node, Function<LocalState.Source, String> serviceToken) {
        this.serviceToken = serviceToken;
        this.node = node;
    }

    /** What a change took out of the tables and put into them, and what came again unchanged. */
    record ChangeSet(
            @Nullable LocalService service,
            List<LocalCheck> removed,
            List<LocalCheck> created,
            List<LocalCheck> again) {
        ChangeSet(@Nullable LocalService service) {
            this(service, new ArrayList<>(), new ArrayList<>(), new ArrayList<>());
        }

        /** All that was touched, by group. */
        Map<String, SyncEntry> touched() {
            return SyncEntry.byGroup(
                    service == null ? List.of() : List.of(ServiceMapper.nodeService(service.view)),
                    Stream.of(removed, created, again)
                            .flatMap(List::stream)
                            .map(check -> check.view)
                            .toArray(HealthCheck[]::new));
        }
    }

    static String group(String serviceId) {
        return serviceId.toLowerCase(Locale.ROOT);
    }

    // What is there

    synchronized void node(Node changed) {
        node = changed;
    }

    synchronized Node node() {
        return node;
    }

    synchronized SortedMap<String, AgentService> services() {
        SortedMap<String, AgentService> all = new TreeMap<>();
        services.values().forEach(entry -> all.put(entry.view.id(), entry.view));
        return all;
    }

    /** With its content hash; null when there is none. */
    synchronized @Nullable AgentService service(String id) {
        LocalService entry = services.get(id);
        return entry == null ? null : entry.hashed();
    }

    synchronized @Nullable LocalService serviceEntry(String id) {
        return services.get(id);
    }

    synchronized @Nullable LocalCheck checkEntry(String id) {
        return checks.get(id);
    }

    /** The checks that an id stands for, as the catalogue shows them. */
    synchronized List<HealthCheck> checksNamed(String id) {
        return checksDefinedAs(id).stream().map(check -> check.view).toList();
    }

    /** The check with that id, and those of other services that were defined with the same. */
    synchronized List<LocalCheck> checksDefinedAs(String id) {
        List<LocalCheck> all = new ArrayList<>();
        Stream.ofNullable(checks.get(id)).forEach(all::add);
        // The names that distinct() gives.
        for (LocalCheck other : checks.subMap(id + "@", id + "@\uffff").values()) {
            if (CheckIds.definedAs(other.definition).equalsIgnoreCase(id)) {
                all.add(other);
            }
        }
        return all;
    }

    synchronized SortedMap<String, HealthCheck> checks() {
        SortedMap<String, HealthCheck> all = new TreeMap<>();
        checks.values().forEach(entry -> all.put(entry.id(), entry.view));
        return all;
    }

    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    synchronized List<HealthCheck> checksOf(String serviceId) {
        List<HealthCheck> found = new ArrayList<>();
        nodeChecks.stream().sorted().forEach(id -> found.add(entry(id).view));
        LocalService service = services.get(serviceId);
        if (service != null) {
            service.checkIds.forEach(id -> found.add(entry(id).view));
        }
        return found;
    }

    synchronized List<LocalCheck> allChecks() {
        return List.copyOf(checks.values());
    }

    synchronized List<LocalService> allServices() {
        return List.copyOf(services.values());
    }

    synchronized List<LocalCheck> aliases() {
        return aliases.isEmpty() ? List.of() : List.copyOf(aliases);
    }

    /** Evaluates an alias of this node against all checks except itself. */
    synchronized CheckResult judge(LocalCheck alias, Predicate<Permission> hasPermission) {
        String service = alias.definition.aliasService();
        List<HealthCheck> others =
                checksOf(service).stream()
                        .filter(check -> !check.checkId().equals(alias.id()))
                        .toList();
        return AliasCheck.evaluate(
                alias.definition.aliasNode(),
                service,
                others,
                services.containsKey(service),
                check ->
                        hasPermission.test(
                                check.serviceId().isEmpty()
                                        ? Permission.read(Resource.NODE, check.node())
                                        : Permission.read(Resource.SERVICE, check.serviceName())));
    }

    /**
     * Returns the secret with which an alias check reads its target. It is empty, which selects the
     * agent's own token, only for checks from configuration files.
     */
    String aliasToken(LocalCheck alias) {
        String own = alias.definition.token();
        if (!own.isEmpty() || alias.source == LocalState.Source.FILE) {
            return own;
        }
        String defaultToken = serviceToken.apply(alias.source);
        return defaultToken.isEmpty() ? ANONYMOUS_SECRET : defaultToken;
    }

    /** Calls back after each change of a service's definition, until what is answered is run. */
    Runnable watch(Runnable changed) {
        Runnable own = changed::run;
        watchers.add(own);
        return () -> watchers.remove(own);
    }

    void wakeWatchers() {
        watchers.forEach(Runnable::run);
    }

    // Changes of definitions

    /**
     * The definition with an ID that no other service's check has. The catalogue identifies checks
     * by their ID alone, and a check without a service uses its name as ID. The later one becomes
     * {@code ID@SERVICE}.
     */
    @GuardedBy("this")
    private CheckDefinition distinct(CheckDefinition definition) {
        String distinct = CheckIds.distinct(definition);
        LocalCheck other = checks.get(definition.id());
        return checks.containsKey(distinct) || other != null && !other.isOf(definition.serviceId())
                ? definition.withIdentity(distinct, definition.name(), definition.serviceId())
                : definition;
    }

    /**
     * Adds or replaces a service with the checks of its definition.
     *
     * @param definitions of its checks
     * @param replace removes its other checks, but not its maintenance
     * @param keep leaves unchanged checks alone, and removes listed ones that the definition no
     *     longer has
     */
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    synchronized ChangeSet putService(
            ServiceDefinition definition,
            List<CheckDefinition> definitions,
            LocalState.Source source,
            boolean replace,
            boolean keep) {
        List<CheckDefinition> listed = definitions.stream().map(this::distinct).toList();
        LocalService old = services.remove(definition.id());
        var entry = new LocalService(definition, source, node.datacenter());
        services.put(definition.id(), entry);

        var swap = new ChangeSet(entry);
        Set<String> wanted = new HashSet<>();
        listed.forEach(check -> wanted.add(group(check.id())));
        if (old != null) {
            for (String checkId : List.copyOf(old.checkIds)) {
                LocalCheck check = entry(checkId);
                boolean unwanted = replace || keep && check.listed && check.source == source;
                if (unwanted
                        && !wanted.contains(group(checkId))
                        && !HealthCheck.isMaintenance(checkId)) {
                    swap.removed().add(remove(check));
                } else {
                    entry.checkIds.add(checkId);
                    check.view = ServiceMapper.withService(check.view, entry.view);
                }
            }
        }
        for (CheckDefinition check : listed) {
            putCheck(entry, check, source, true, keep, swap);
        }
        return swap;
    }

    /** Adds or replaces a check on its own; null when its service is not there. */
    synchronized @Nullable ChangeSet putCheck(
            CheckDefinition definition, LocalState.Source source, boolean keep) {
        LocalService service = null;
        if (!definition.serviceId().isEmpty()) {
            service = services.get(definition.serviceId());
            if (service == null) {
                return null;
            }
        }
        var swap = new ChangeSet(null);
        putCheck(service, distinct(definition), source, false, keep, swap);
        return swap;
    }

    @GuardedBy("this")
    private void putCheck(
            @Nullable LocalService service,
            CheckDefinition definition,
            LocalState.Source source,
            boolean listed,
            boolean keep,
            ChangeSet swap) {
        LocalCheck old = checks.get(definition.id());
        if (old != null
                && old.definition.equals(definition)
                && old.source == source
                && old.listed == listed) {
            if (!keep) {
                swap.again().add(old);
            }
            return;
        }
        AgentService shown = service == null ? null : service.view;
        HealthCheck view = ServiceMapper.healthCheck(definition, node.node(), shown);
        var entry = new LocalCheck(definition, source, listed, view);
        if (old != null) {
            entry.continueAs(old);
            swap.removed().add(remove(old));
        }
        checks.put(definition.id(), entry);
        if (service == null) {
            nodeChecks.add(definition.id());
        } else {
            service.checkIds.add(definition.id());
        }
        if (entry.isLocalAlias(node.node())) {
            aliases.add(entry);
        }
        swap.created().add(entry);
    }

    synchronized @Nullable ChangeSet removeService(String id) {
        LocalService entry = services.remove(id);
        if (entry == null) {
            return null;
        }
        ChangeSet swap = new ChangeSet(entry);
        List.copyOf(entry.checkIds).forEach(check -> swap.removed().add(remove(entry(check))));
        return swap;
    }

    synchronized @Nullable ChangeSet removeCheck(String id) {
        LocalCheck entry = checks.get(id);
        if (entry == null) {
            return null;
        }
        ChangeSet swap = new ChangeSet(null);
        swap.removed().add(remove(entry));
        return swap;
    }

    /** Takes a check out of all tables. */
    @GuardedBy("this")
    private LocalCheck remove(LocalCheck entry) {
        checks.remove(entry.id());
        nodeChecks.remove(entry.id());
        aliases.remove(entry);
        entry.removed = true;
        LocalService service = services.get(entry.definition.serviceId());
        if (service != null) {
            service.checkIds.remove(entry.id());
        }
        return entry;
    }

    @GuardedBy("this")
    private LocalCheck entry(String checkId) {
        LocalCheck entry = checks.get(checkId);
        if (entry == null) {
            throw new IllegalStateException("check \"" + checkId + "\" is in one table only");
        }
        return entry;
    }

    // States of checks

    /** Reads or changes something of a check, in memory alone. */
    synchronized <T extends @Nullable Object> T with(Supplier<T> access) {
        return access.get();
    }

    /** The secret with which a group is registered; empty for the agent's own token. */
    synchronized String token(String group) {
        LocalService service = services.get(group);
        if (service == null) {
            return "";
        }
        String own = service.definition.token();
        return own.isEmpty() ? serviceToken.apply(service.source) : own;
    }

    /** The groups of all services, and that of the node; the caller may change the set. */
    synchronized Set<String> groups() {
        Set<String> groups = new LinkedHashSet<>(Set.of(NODE));
        services.keySet().forEach(id -> groups.add(group(id)));
        return groups;
    }

    synchronized boolean has(String group) {
        return group.equals(NODE) || services.containsKey(group);
    }

    /** What the catalogue has to have of a group. */
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    synchronized SyncEntry wanted(String group) {
        LocalService service = services.get(group);
        Set<String> ids =
                service != null ? service.checkIds : group.equals(NODE) ? nodeChecks : Set.of();
        return SyncEntry.of(
                service == null ? null : ServiceMapper.nodeService(service.view),
                ids.stream().map(id -> entry(id).registered()).toList());
    }

    /**
     * Takes over what the catalogue knows better: since when a check has its status, and tags that
     * others have changed where they may.
     *
     * @param acknowledged what it had before; null when nobody has asked since the start
     */
    synchronized void adopt(String group, @Nullable SyncEntry acknowledged, SyncEntry theirs) {
        for (HealthCheck known : theirs.checks().values()) {
            LocalCheck check = checks.get(known.checkId());
            if (check != null && check.view.status().equals(known.status())) {
                check.view = check.view.with(c -> c.since = known.since());
            }
        }
        LocalService service = services.get(group);
        NodeService other = theirs.service();
        if (service == null
                || other == null
                || !service.definition.enableTagOverride()
                || service.view.tags().equals(other.tags())
                || acknowledged != null && wanted(group).serviceNotIn(acknowledged) != null) {
            return;
        }
        service.view = service.view.withTags(other.tags());
        service.hashed = null;
        for (String id : service.checkIds) {
            LocalCheck check = entry(id);
            check.view = ServiceMapper.withService(check.view, service.view);
        }
        wakeWatchers();
    }
}
