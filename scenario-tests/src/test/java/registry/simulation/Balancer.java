package registry.simulation;

import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.stream.Collectors;
import registry.api.HaproxyReport;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.haproxy.status.SimulatedController;
import registry.server.kv.KvOp;
import registry.server.session.SessionOp;

/** An HAProxy and its controller. While its host is off, the clients use another HAProxy. */
final class Balancer {
    final Host host;
    final List<Backend> backends;
    boolean isControllerRunning = true;

    private final Site site;
    private SimulatedController controller;
    private HaproxyReport report = SimulatedController.EMPTY_REPORT;
    private HaproxyReport published;
    private int publishedAt;
    private String session;

    Balancer(Host host, Site site, Random random) {
        this.host = host;
        this.site = site;
        this.backends = List.of(
                new Backend("web", "web", "", random),
                new Backend("shop", "shop", "", random),
                new Backend("primary", "db", "primary", random),
                new Backend("replica", "db", "replica", random),
                new Backend("staging:cart", "cart", "staging", random),
                new Backend("production:cart", "cart", "production", random),
                new Backend("orders", "orders", "primary", random),
                new Backend("public:preview", "preview", "", random));
        backend("orders").poolSize = random.nextInt(1, 4);
        backend("orders").requestsPerSecond = 2;
        backends.getLast().requestsPerSecond = 0;
    }

    boolean isMonitored() {
        return host.isOn && isControllerRunning;
    }

    void reload() {
        backends.forEach(Backend::resetCounters);
    }

    Backend backend(String key) {
        return backends.stream()
                .filter(each -> each.key.equals(key))
                .findFirst()
                .orElseThrow();
    }

    void tick() {
        List<Backend> configured = backends.stream().filter(each -> each.exists).toList();
        for (Backend backend : configured) {
            if (isMonitored()) {
                backend.reconcile(site.hosts);
            }
            if (host.isOn) {
                backend.serve(site.now(), controller != null && isMonitored(), site.oracle);
            } else {
                backend.resetCounters();
            }
        }
        if (isMonitored()) {
            controller = controller == null ? new SimulatedController() : controller;
            report = controller.report(
                    configured.stream().map(Backend::state).toList(),
                    configured.stream().map(Backend::counters).collect(Collectors.joining("\n")),
                    site.clock);
        } else {
            controller = null;
        }
        if (site.leader.hasLeader) {
            publish();
        }
    }

    private void publish() {
        if (isMonitored()) {
            if (session == null) {
                session = new UUID(host.name.hashCode(), site.now()).toString();
                site.leader.propose(new SessionOp.Create(
                        new Session(session, "", host.name, 0, Session.RELEASE, "", List.of(), null, 0, 0), 0));
                published = null;
            }
            if (!report.equals(published) || site.now() - publishedAt >= 60) {
                write(KvWrite.Verb.LOCK, false);
            }
        } else if (session != null && (host.isOn || !host.isPassingInCatalog())) {
            write(KvWrite.Verb.UNLOCK, host.isOn);
            session = null;
        }
    }

    private void write(KvWrite.Verb verb, boolean isStopped) {
        published = report;
        publishedAt = site.now();
        HaproxyReport stamped = report.publishedBy(host.name, site.clock.now());
        byte[] value = Json.write(isStopped ? stamped.asFinal(true) : stamped);
        site.leader.propose(
                new KvOp.Write(new KvWrite(verb, "registry-haproxy/" + host.name + "/data", value, 0, 0, session)));
    }
}
