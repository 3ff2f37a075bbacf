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
 * The in-memory tables of this node's services and checks, guarded by this object's lock. No I/O
 * happens under the lock. Instead, a method that changes a definition returns a {@link ChangeSet}.
 * The caller then starts and stops the affected checks, persists the change and syncs it to the
 * catalog.
 *
 * <p>IDs are case-insensitive, as in the catalog. A <em>group</em> is the unit of anti-entropy.
 * Each service forms a group with its checks, named by the lowercase service ID. The node-level
 * checks form one more group, named {@link #NODE}.
 */
final class LocalTables {
    /** The name of the group that holds the node-level checks. */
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

    /**
     * The services and checks that were affected by one change to the tables.
     *
     * @param service the service that was added, replaced or removed, or null if only a check
     *     changed
     * @param removed the checks that were removed or replaced
     * @param created the checks that were added, including replacements
     * @param again the checks that were registered again with an unchanged definition
     */
    record ChangeSet(
            @Nullable LocalService service,
            List<LocalCheck> removed,
            List<LocalCheck> created,
            List<LocalCheck> again) {
        ChangeSet(@Nullable LocalService service) {
            this(service, new ArrayList<>(), new ArrayList<>(), new ArrayList<>());
        }

        /** Adds the checks of a later change. Does nothing if {@code later} is null. */
        void append(@Nullable ChangeSet later) {
            if (later != null) {
                created.removeAll(later.removed);
                removed.addAll(later.removed);
                created.addAll(later.created);
                again.addAll(later.again);
            }
        }

        /**
         * Returns the affected service and checks as catalog entries, keyed by group name. A group
         * is a service with its checks, or the node-level checks.
         */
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

    /** Returns a service with its content hash, or null if it does not exist. */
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

    /** Returns the {@link HealthCheck} of each check that {@link #checksDefinedAs} finds. */
    synchronized List<HealthCheck> checksNamed(String id) {
        return checksDefinedAs(id).stream().map(check -> check.view).toList();
    }

    /**
     * Returns all checks whose definition specified the given ID. This includes checks that were
     * renamed to {@code ID@SERVICE} or {@code ID@node} because the ID was already in use.
     */
    synchronized List<LocalCheck> checksDefinedAs(String id) {
        List<LocalCheck> all = new ArrayList<>();
        Stream.ofNullable(checks.get(id)).forEach(all::add);
        // Add the checks that were renamed to ID@SERVICE or ID@node; see CheckIds.qualifiedId().
        for (LocalCheck other : checks.subMap(id + "@", id + "@\uffff").values()) {
            if (CheckIds.originalId(other.definition).equalsIgnoreCase(id)) {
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

    // The lambdas run inside this synchronized method, so they hold the lock.
    @SuppressWarnings("GuardedBy")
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

    /**
     * Computes the result of an alias check whose target is on this node. The result is the worst
     * status among the node-level checks and the checks of the aliased service. The alias check
     * itself is not counted. If the aliased service is not registered, the result is critical.
     */
    synchronized CheckResult evaluateAlias(LocalCheck alias, Predicate<Permission> hasPermission) {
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
     * Returns the ACL token that an alias check uses to read its target. This is the check's own
     * token if it has one. Otherwise, a check from a configuration file gets an empty string, which
     * selects the agent's token. A check that was registered through the API must not use the
     * agent's token, so it gets the default token or, if none is set, the anonymous token.
     */
    String aliasToken(LocalCheck alias) {
        String checkToken = alias.definition.token();
        if (!checkToken.isEmpty() || alias.source == LocalState.Source.FILE) {
            return checkToken;
        }
        String defaultToken = serviceToken.apply(alias.source);
        return defaultToken.isEmpty() ? ANONYMOUS_SECRET : defaultToken;
    }

    /**
     * Registers a listener for changes to the registrations, and returns an action that removes it.
     */
    Runnable watch(Runnable listener) {
        Runnable watcher = listener::run;
        watchers.add(watcher);
        return () -> watchers.remove(watcher);
    }

    void notifyWatchers() {
        watchers.forEach(Runnable::run);
    }

    /**
     * Returns the definition with an ID that is unique on this node. If a check with a different
     * owner (a service or the node) already uses the ID, this check is renamed to {@code
     * ID@SERVICE} or {@code ID@node}. A check that was renamed before keeps its new ID. Collisions
     * are possible because a check's ID defaults to its name, and the catalog identifies a node's
     * checks by ID alone.
     */
    @GuardedBy("this")
    private CheckDefinition withUniqueId(CheckDefinition definition) {
        String qualifiedId = CheckIds.qualifiedId(definition);
        LocalCheck other = checks.get(definition.id());
        return checks.containsKey(qualifiedId)
                        || other != null && !other.belongsTo(definition.serviceId())
                ? definition.withIdentity(qualifiedId, definition.name(), definition.serviceId())
                : definition;
    }

    /**
     * Adds or replaces a service and the checks embedded in its definition.
     *
     * @param definitions the embedded checks, whose IDs must already be set
     * @param replace whether to remove the service's existing checks that are not in {@code
     *     definitions}. The maintenance check is always kept.
     * @param isReload whether the change comes from a configuration reload. If true, embedded
     *     checks that were deleted from the configuration are removed, and unchanged checks are not
     *     run again.
     */
    // The lambdas run inside this synchronized method, so they hold the lock.
    @SuppressWarnings("GuardedBy")
    synchronized ChangeSet putService(
            ServiceDefinition definition,
            List<CheckDefinition> definitions,
            LocalState.Source source,
            boolean replace,
            boolean isReload) {
        List<CheckDefinition> embedded = definitions.stream().map(this::withUniqueId).toList();
        LocalService old = services.remove(definition.id());
        var entry = new LocalService(definition, source, node.datacenter());
        services.put(definition.id(), entry);

        var changeSet = new ChangeSet(entry);
        Set<String> embeddedIds = new HashSet<>();
        embedded.forEach(check -> embeddedIds.add(group(check.id())));
        if (old != null) {
            for (String checkId : List.copyOf(old.checkIds)) {
                LocalCheck check = entry(checkId);
                boolean removable = replace || isReload && check.embedded && check.source == source;
                if (removable
                        && !embeddedIds.contains(group(checkId))
                        && !HealthCheck.isMaintenance(checkId)) {
                    changeSet.removed().add(remove(check));
                } else {
                    entry.checkIds.add(checkId);
                    check.view = ServiceMapper.withService(check.view, entry.view);
                }
            }
        }
        for (CheckDefinition check : embedded) {
            putCheck(entry, check, source, true, isReload, changeSet);
        }
        return changeSet;
    }

    /**
     * Adds or replaces a check that is defined outside a service definition. Returns null if the
     * check refers to a service that does not exist.
     */
    synchronized @Nullable ChangeSet putCheck(
            CheckDefinition definition, LocalState.Source source, boolean isReload) {
        LocalService service = null;
        if (!definition.serviceId().isEmpty()) {
            service = services.get(definition.serviceId());
            if (service == null) {
                return null;
            }
        }
        var changeSet = new ChangeSet(null);
        putCheck(service, withUniqueId(definition), source, false, isReload, changeSet);
        return changeSet;
    }

    @GuardedBy("this")
    private void putCheck(
            @Nullable LocalService service,
            CheckDefinition definition,
            LocalState.Source source,
            boolean embedded,
            boolean isReload,
            ChangeSet changeSet) {
        LocalCheck old = checks.get(definition.id());
        if (old != null
                && old.definition.equals(definition)
                && old.source == source
                && old.embedded == embedded) {
            if (!isReload) {
                changeSet.again().add(old);
            }
            return;
        }
        AgentService serviceView = service == null ? null : service.view;
        HealthCheck view = ServiceMapper.healthCheck(definition, node.node(), serviceView);
        var entry = new LocalCheck(definition, source, embedded, view);
        if (old != null) {
            entry.inheritState(old);
            changeSet.removed().add(remove(old));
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
        changeSet.created().add(entry);
    }

    synchronized @Nullable ChangeSet removeService(String id) {
        LocalService entry = services.remove(id);
        if (entry == null) {
            return null;
        }
        ChangeSet changeSet = new ChangeSet(entry);
        List.copyOf(entry.checkIds).forEach(check -> changeSet.removed().add(remove(entry(check))));
        return changeSet;
    }

    synchronized @Nullable ChangeSet removeCheck(String id) {
        LocalCheck entry = checks.get(id);
        if (entry == null) {
            return null;
        }
        ChangeSet changeSet = new ChangeSet(null);
        changeSet.removed().add(remove(entry));
        return changeSet;
    }

    /** Removes a check from all tables. */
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
            throw new IllegalStateException(
                    "check \"" + checkId + "\" is referenced but missing from the check table");
        }
        return entry;
    }

    /**
     * Runs {@code access} while holding this object's lock, so that it can read or modify the state
     * of a check. {@code access} must not perform I/O.
     */
    synchronized <T extends @Nullable Object> T withLock(Supplier<T> access) {
        return access.get();
    }

    /**
     * Returns the ACL token that is used to register a group in the catalog. A group is either one
     * service with its checks, or all node-level checks. An empty string means that the agent's
     * token is used.
     */
    synchronized String token(String group) {
        LocalService service = services.get(group);
        if (service == null) {
            return "";
        }
        String definedToken = service.definition.token();
        return definedToken.isEmpty() ? serviceToken.apply(service.source) : definedToken;
    }

    /**
     * Returns the names of all sync groups as a new mutable set. There is one group for the
     * node-level checks, and one for each service with its checks.
     */
    synchronized Set<String> groups() {
        Set<String> groups = new LinkedHashSet<>(Set.of(NODE));
        services.keySet().forEach(id -> groups.add(group(id)));
        return groups;
    }

    synchronized boolean hasGroup(String group) {
        return group.equals(NODE) || services.containsKey(group);
    }

    /**
     * Returns the state that the catalog should have for a group. A group is either a service with
     * its checks, or all node-level checks.
     */
    // The lambdas run inside this synchronized method, so they hold the lock.
    @SuppressWarnings("GuardedBy")
    synchronized SyncEntry desiredState(String group) {
        LocalService service = services.get(group);
        Set<String> ids =
                service != null ? service.checkIds : group.equals(NODE) ? nodeChecks : Set.of();
        return SyncEntry.of(
                service == null ? null : ServiceMapper.nodeService(service.view),
                ids.stream().map(id -> entry(id).catalogView()).toList());
    }

    /**
     * Updates the local state with the values for which the catalog is authoritative. The time of a
     * check's last status change is copied if the check has the same status locally and in the
     * catalog. With {@code enable_tag_override}, the service's tags are also copied, unless a local
     * change to the service is waiting to be pushed.
     *
     * @param acknowledged the last acknowledged state, or null if there has been none since startup
     * @param remote the group's current state in the catalog
     */
    synchronized void mergeFromCatalog(
            String group, @Nullable SyncEntry acknowledged, SyncEntry remote) {
        for (HealthCheck remoteCheck : remote.checks().values()) {
            LocalCheck check = checks.get(remoteCheck.checkId());
            if (check != null && check.view.status().equals(remoteCheck.status())) {
                check.view = check.view.with(c -> c.since = remoteCheck.since());
            }
        }
        LocalService service = services.get(group);
        NodeService remoteService = remote.service();
        if (service == null
                || remoteService == null
                || !service.definition.enableTagOverride()
                || service.view.tags().equals(remoteService.tags())
                || acknowledged != null && desiredState(group).serviceNotIn(acknowledged) != null) {
            return;
        }
        service.view = service.view.withTags(remoteService.tags());
        service.hashed = null;
        for (String id : service.checkIds) {
            LocalCheck check = entry(id);
            check.view = ServiceMapper.withService(check.view, service.view);
        }
        notifyWatchers();
    }
}
