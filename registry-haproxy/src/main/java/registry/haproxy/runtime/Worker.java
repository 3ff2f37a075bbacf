package registry.haproxy.runtime;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.runtime.RuntimeApi.Session;

/**
 * A snapshot of an HAProxy worker.
 *
 * @param version the version of its configuration, or 0 if the controller did not generate it
 * @param allServers all servers by backend, including reserve slots and user-defined servers
 * @param servers the regular slots, by backend
 * @param connected the slots that are draining or out of service, and still have connections
 * @param routes the entries of each loaded route map, by path
 * @param isSyncingTables whether a reload at this moment would lose stick table entries
 */
public record Worker(
        long pid,
        long version,
        Optional<Version> haproxyVersion,
        Map<String, List<Slot>> allServers,
        Map<String, List<Slot>> servers,
        Set<Slot> connected,
        Map<String, Map<String, String>> routes,
        boolean isSyncingTables) {
    private static final Pattern VERSION = Pattern.compile("proc\\.cfgver: type=sint value=<(\\d+)>");

    private static final Pattern PEERS_FLAGS =
            Pattern.compile("(?m)^0x\\S+ \\[.*] id=\\S+ disabled=0 flags=0x([0-9a-f]+) ");

    /**
     * The flags that are set when a worker has finished synchronizing its stick tables ({@code PEERS_RESYNC_FINISHED}
     * in HAProxy's {@code peers.c}).
     */
    private static final int RESYNC_FINISHED = 0x03;

    /**
     * The longest time that a new worker needs to synchronize its stick tables, including a margin. The worker waits 5
     * s for an old worker, and then 5 s for remote peers.
     */
    private static final long MAX_RESYNC_SECONDS = 12;

    /** Queries the worker of a session, including the route maps of a configuration. */
    public static Worker read(Session session, ControllerConfig config) throws IOException {
        String info = session.send("show info");
        long version = readVersion(session);
        Map<String, List<Slot>> all = Slot.parseAll(session.send("show servers state"));
        Set<Slot> connected = new HashSet<>();
        for (List<Slot> slots : all.values()) {
            List<Slot> leaving = Slot.filter(
                    slots, slot -> (!slot.isInService() || slot.isDraining()) && !slot.isUnused() && slot.isManaged());
            if (!leaving.isEmpty()) {
                Set<String> names =
                        Statistics.connected(session, leaving.getFirst().backendId());
                leaving.stream().filter(slot -> names.contains(slot.name())).forEach(connected::add);
            }
        }
        Map<String, Map<String, String>> routes = new HashMap<>();
        for (FrontendConfig frontend : config.frontends()) {
            String file = config.mapFile(frontend.key()).toString();
            String reply = session.send("show map " + file);
            if (!reply.startsWith("Unknown map")) {
                routes.put(file, mapEntries(reply));
            }
        }
        boolean isSyncing = Session.field(info, "Uptime_sec") < MAX_RESYNC_SECONDS && isSyncingTables(session);
        return new Worker(
                Session.field(info, "Pid"),
                version,
                HaproxyVersion.parse(info),
                all,
                regularSlots(all),
                connected,
                routes,
                isSyncing);
    }

    private static Map<String, List<Slot>> regularSlots(Map<String, List<Slot>> all) {
        Map<String, List<Slot>> regular = new HashMap<>();
        all.forEach((backend, servers) -> {
            List<Slot> slots = Slot.filter(servers, slot -> slot.isManaged() && !slot.isReserve());
            if (!slots.isEmpty()) {
                regular.put(backend, slots);
            }
        });
        return regular;
    }

    /**
     * Returns a copy in which each regular or reserve slot is replaced.
     *
     * @param replacement receives the name of the backend and the slot. It must not change a slot that is out of
     *     service.
     */
    public Worker withSlots(BiFunction<String, Slot, Slot> replacement) {
        Map<String, List<Slot>> all = new LinkedHashMap<>(allServers);
        all.replaceAll((backend, slots) -> {
            List<Slot> replaced = new ArrayList<>(slots);
            replaced.replaceAll(slot -> slot.isManaged() ? replacement.apply(backend, slot) : slot);
            return replaced;
        });
        return new Worker(pid, version, haproxyVersion, all, regularSlots(all), connected, routes, isSyncingTables);
    }

    /** Returns the version of a worker's configuration, or 0 if it has none. */
    public static long readVersion(Session session) throws IOException {
        Matcher matcher = VERSION.matcher(session.send("get var proc.cfgver"));
        return matcher.matches() ? Long.parseLong(matcher.group(1)) : 0;
    }

    /** Parses the output of {@code show map}. Each line has a memory address, a key and a value. */
    private static Map<String, String> mapEntries(String reply) {
        Map<String, String> entries = new TreeMap<>();
        for (String line : reply.split("\n")) {
            String[] fields = line.split(" ");
            if (fields.length == 3) {
                entries.put(fields[1], fields[2]);
            }
        }
        return entries;
    }

    // In HAProxy 2.6, a worker hands over its tables only after its own synchronization.
    private static boolean isSyncingTables(Session session) throws IOException {
        return PEERS_FLAGS
                        .matcher(session.send("show peers"))
                        .results()
                        .mapToLong(flags -> Long.parseLong(flags.group(1), 16))
                        .anyMatch(flags -> (flags & RESYNC_FINISHED) != RESYNC_FINISHED)
                && session.send("show table").matches("(?s).*used:[1-9].*");
    }

    /** Returns whether a slot is {@link #connected}, even if {@link #withSlots} has replaced it. */
    public boolean isConnected(Slot slot) {
        return connected.stream().anyMatch(each -> each.backendId() == slot.backendId() && each.id() == slot.id());
    }

    public List<Slot> slots(String backend) {
        return servers.getOrDefault(backend, List.of());
    }
}
