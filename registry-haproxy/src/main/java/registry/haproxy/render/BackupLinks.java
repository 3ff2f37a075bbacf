package registry.haproxy.render;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * The lines that connect services to their backups.
 *
 * <ol>
 *   <li>A service's backend has one backup server, the <em>link</em>. It connects through a UNIX socket to an internal
 *       frontend, which selects the backup's backend.
 *   <li>The link tracks a <em>probe</em>, a server that only runs a health check. The link cannot run that check
 *       itself, because the servers of a backend share one kind of check.
 *   <li>The probe calls a monitoring frontend, which fails while {@code nbsrv} of the backup is 0. The link is then
 *       down, with or without the controller.
 * </ol>
 */
final class BackupLinks {
    private static final String MONITOR = "backups:monitor";
    private static final String DISABLE_ON_404 = "http-check disable-on-404";
    private static final String FRONTEND_SUFFIX = ":standby";

    /** The suffix of a probe whose backup also has servers of the user's. No key contains two colons in a row. */
    private static final String OWN_SERVERS_SUFFIX = "::own";

    private static final Pattern TRACKED_PROBE = Pattern.compile(" track (backups:\\S*)/(\\S+)");

    /**
     * The {@code maxconn} of a link, which is never reached. HAProxy passes no queued request to a server without a
     * limit ({@code process_srv_queue} in its {@code queue.c}).
     */
    private static final int LINK_LIMIT = 1_000_000_000;

    /** The rules about which HAProxy warns if they follow {@code use-server}, and that rule itself. */
    private static final Predicate<String> PRECEDES_QUEUE_RULE = Pattern.compile(
                    "(tcp-request|monitor|http-request|redirect|use-server|quic-initial) .*")
            .asMatchPredicate();

    /** The backends of the probes. A server can track another only if their backends agree on disable-on-404. */
    private enum ProbeBackend {
        WITHOUT_404("backups:"),
        WITH_404("backups:404"),
        WITH_404_BEFORE_3_4("backups:404-before-3.4");

        private final String section;

        ProbeBackend(String section) {
            this.section = section;
        }
    }

    private final GlobalSection global;
    private final Function<ServiceConfig, BackendSection> sections;
    private final Function<ServiceConfig, CheckPolicy> checks;
    private final Map<String, ServiceConfig> services = new HashMap<>();

    /** The services that have a backup. */
    private final List<ServiceConfig> linked;

    BackupLinks(
            ControllerConfig config,
            GlobalSection global,
            Function<ServiceConfig, BackendSection> sections,
            Function<ServiceConfig, CheckPolicy> checks) {
        this.global = global;
        this.sections = sections;
        this.checks = checks;
        config.services().forEach(service -> services.put(service.key(), service));
        this.linked = config.services().stream().filter(BackupLinks::hasBackup).toList();
    }

    static boolean hasBackup(ServiceConfig service) {
        return service.failover().standby() != null;
    }

    static String frontendName(String backup) {
        return backup + FRONTEND_SUFFIX;
    }

    static boolean isInternalFrontend(String name) {
        return name.endsWith(FRONTEND_SUFFIX) || name.equals(MONITOR);
    }

    /**
     * Returns the backends of the probes in a rendered text, by probe name. A probe has the key of its backup as its
     * name if only instances and links can make that backup usable.
     */
    static Map<String, Set<String>> probes(String text) {
        return TRACKED_PROBE
                .matcher(text)
                .results()
                .collect(Collectors.groupingBy(
                        probe -> probe.group(2),
                        Collectors.mapping(probe -> probe.group(1), Collectors.toCollection(TreeSet::new))));
    }

    private String probeName(ServiceConfig backup) {
        BackendSection section = sections.apply(backup);
        return backup.key() + (section.has("server") || section.has("server-template") ? OWN_SERVERS_SUFFIX : "");
    }

    private ServiceConfig backupOf(ServiceConfig service) {
        return Objects.requireNonNull(services.get(service.failover().standby()));
    }

    /** Returns the number of links. */
    int count() {
        return linked.size();
    }

    /** Returns the most links that one request can cross. */
    long longestChain() {
        return linked.stream()
                .mapToLong(service -> Stream.iterate(service, BackupLinks::hasBackup, this::backupOf)
                        .limit(linked.size())
                        .count())
                .max()
                .orElse(0);
    }

    /**
     * Writes the internal frontends and the probes.
     *
     * @param isolated whether to write an empty {@code defaults} section first, so that the sections do not inherit the
     *     user's defaults
     */
    void renderSections(ConfigLines out, boolean isolated) {
        if (linked.isEmpty()) {
            return;
        }
        if (isolated) {
            out.section("defaults");
        }
        for (ServiceConfig backup : backupsOf(linked)) {
            out.section("frontend " + frontendName(backup.key()));
            out.add(ConfigLines.mode(sections.apply(backup).isHttp() ? Mode.HTTP : Mode.TCP));
            out.add(global.internalBind(backup.key()) + " accept-proxy");
            // One HTTP/2 client can use many connections. A UNIX socket refuses those that exceed its backlog.
            out.add("backlog 65535");
            // The frontend that accepted the client's connection enforces the real timeout.
            out.add("timeout client 24d");
            out.add("default_backend " + backup.key());
        }
        out.section("frontend " + MONITOR);
        out.add("mode http");
        out.add(global.internalBind(MONITOR));
        out.add("timeout client 1m");
        out.add("monitor-uri /");
        out.add("monitor fail if !{ stopping } { req.hdr(backend),nbsrv -m int eq 0 }");
        // A stopping worker can still receive a probe of its successor. Its nbsrv is always 0, but a usable server is
        // either free or busy.
        for (ServiceConfig backup : backupsOf(linked)) {
            out.add(
                    "monitor fail if { stopping } { req.hdr(backend) %1$s } { be_conn_free(%1$s) 0 } { be_conn(%1$s) 0 }"
                            .formatted(backup.key()));
        }
        linked.stream()
                .collect(Collectors.groupingBy(this::probeBackend, TreeMap::new, Collectors.toList()))
                .forEach((backend, mains) -> renderProbes(out, backend, backupsOf(mains)));
    }

    private List<ServiceConfig> backupsOf(List<ServiceConfig> mains) {
        return mains.stream().map(this::backupOf).distinct().toList();
    }

    private void renderProbes(ConfigLines out, ProbeBackend backend, List<ServiceConfig> backups) {
        out.section("backend " + backend.section);
        out.add("mode http");
        // A probe has to wait while HAProxy is at its connection limit, which says nothing about the backup.
        List.of("connect", "server", "check").forEach(timeout -> out.add("timeout " + timeout + " 24d"));
        out.add("option httpchk");
        switch (backend) {
            case WITHOUT_404 -> {}
            case WITH_404 -> out.add(DISABLE_ON_404);
            case WITH_404_BEFORE_3_4 ->
                out.addVerbatim(".if version_before(3.4)\n    " + DISABLE_ON_404 + "\n.endif\n");
        }
        // This rule overrides inherited options such as ssl and send-proxy.
        out.add("http-check connect proto h1");
        out.add("http-check send hdr Backend %[srv_name,regsub(" + OWN_SERVERS_SUFFIX + ",)]");
        global.loadState(out);
        for (ServiceConfig backup : backups) {
            out.add("server %s %s check inter 200ms fastinter 200ms downinter 200ms fall 1 rise 1 no-agent-check"
                    .formatted(probeName(backup), global.socketAddress(MONITOR)));
        }
    }

    /**
     * Finds out whether {@code disable-on-404} is in effect for a service. Before HAProxy 3.4, only a check of another
     * protocol cancels it. Later versions attach it to the HTTP check rules of its own section.
     */
    private ProbeBackend probeBackend(ServiceConfig service) {
        BackendSection section = sections.apply(service);
        List<String> own = Stream.concat(checks.apply(service).directives().stream(), section.declared().stream())
                .toList();
        String protocol = Stream.concat(section.inherited().stream(), own.stream())
                .filter(BackendSection::selectsCheck)
                .reduce("", (_, later) -> later);
        boolean isHttp = protocol.startsWith("option httpchk");
        if (!section.has(DISABLE_ON_404) || !(isHttp || protocol.isEmpty())) {
            return ProbeBackend.WITHOUT_404;
        }
        boolean hasOwnRules =
                own.stream().anyMatch(line -> line.matches("option httpchk.*|http-check (?!disable-on|send-state).*"));
        return isHttp && (hasOwnRules ? own : section.inherited()).contains(DISABLE_ON_404)
                ? ProbeBackend.WITH_404
                : ProbeBackend.WITH_404_BEFORE_3_4;
    }

    /** Writes the link of a service, if it has a backup. */
    void renderLink(ConfigLines out, ServiceConfig service) {
        if (!hasBackup(service)) {
            return;
        }
        ServiceConfig backup = backupOf(service);
        String line = "server " + service.failover().backup() + " " + global.internalAddress(backup.key())
                + " track " + probeBackend(service).section + "/" + probeName(backup)
                // The checks and limits of default-server are meant for one instance.
                + " no-check no-agent-check maxconn %1$d minconn %1$d maxqueue 0 slowstart 0".formatted(LINK_LIMIT)
                // An idle connection would count against maxconn, even after its client has left.
                + " pool-max-conn 0"
                // A client that stuck to the link would not return to the instances.
                + " non-stick backup id " + ConfigRenderer.BACKUP_ID
                + protocol(service, backup);
        if (CheckPolicy.hasOption(sections.apply(service).defaultServerOptions(), "init-state")) {
            // HAProxy 3.4 rejects an inherited init-state beside track. "none" alone would not undo "down".
            out.addVerbatim(
                    ".if version_atleast(3.4)\n    %1$s init-state up init-state none\n.else\n    %1$s\n.endif\n"
                            .formatted(line));
        } else {
            out.add(line);
        }
    }

    /**
     * Writes the rule that lets requests pass the queue of instances that have failed, if the service has a backup and
     * the template adds no rule that must precede it.
     *
     * <p>HAProxy moves queued requests to a backup server only when that server finishes a request. With round robin,
     * new requests join the queue instead, so that under steady load the failover would never start. Only a link that
     * is in use gives a backend this many free connections. Without the rule, the link fares no worse than a plain
     * {@code backup} server.
     */
    void renderQueueRule(ConfigLines out, ServiceConfig service) {
        if (hasBackup(service) && sections.apply(service).afterServers().noneMatch(PRECEDES_QUEUE_RULE)) {
            out.add("use-server %s if { queue gt 0 } { be_conn_free gt %d }"
                    .formatted(service.failover().backup(), LINK_LIMIT / 2));
        }
    }

    /**
     * Returns the {@code proto} option of a link, or an empty string. It selects HTTP/2 if the backup's instances speak
     * only that. A detour through HTTP/1.1 would drop {@code :authority}, and would turn a gRPC error into a response
     * without a status. The backup's frontend detects the protocol.
     */
    private String protocol(ServiceConfig service, ServiceConfig backup) {
        BackendSection section = sections.apply(service);
        if (!section.isHttp() || !sections.apply(backup).isHttp()) {
            return "";
        }
        if (section.last("http-reuse").orElse("").equals("http-reuse always")) {
            // In HAProxy 2.6, an HTTP/2 connection hangs if it gets a second request before its PROXY header is sent.
            return " proto h1";
        }
        String options = sections.apply(backup).serverOptions(backup.servers().options());
        return CheckPolicy.hasOption(options, "(proto|alpn) h2") ? " proto h2" : "";
    }
}
