package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.histories.Setup.Acls;
import registry.it.histories.Setup.Protocol;
import registry.it.histories.Setup.Service;
import registry.it.histories.Tokens.Holder;

/** An operator who sets up a {@link Site} and performs routine steps on it, as the guides describe them. */
final class Routine {
    /** Longer than an outage must last to cause a notification. */
    private static final int SLOW_CHECK_SECONDS = 15;

    private static final String KEYRING = "/v1/operator/keyring";

    /** A step, which starts on a settled site. The site must settle again without further help. */
    enum Step {
        ADD_CHECK,
        /** Adds a slow check to the service with the fewest instances. */
        ADD_SLOW_CHECK,
        EDIT_CHECK,
        RENAME_CHECK,
        REMOVE_CHECK,
        EDIT_SERVICE,
        EDIT_BACKEND,
        RELOAD,
        RESTART_AGENT,
        KILL_AGENT,
        RESTART_REGISTRY_HAPROXY,
        RENEW_AGENT_CERTIFICATE,
        RENEW_HAPROXY_CERTIFICATE,
        ROTATE_GOSSIP_KEY,
        ROTATE_TOKEN,
        GROW_BACKEND,
        SAVE_SNAPSHOT,
        /** Deploys one instance of a service, which first gets a second instance if it has none. */
        DEPLOY,
        /** Upgrades the next host, if any is left. */
        UPGRADE;

        /**
         * Returns whether the step uses {@code maint -haproxy} or adds a check, which the earlier version treats as
         * failing until its first result.
         */
        boolean needsCurrentVersion() {
            return EnumSet.of(ADD_CHECK, ADD_SLOW_CHECK, RENAME_CHECK, GROW_BACKEND, DEPLOY)
                    .contains(this);
        }

        boolean restartsProcess() {
            return EnumSet.of(RESTART_AGENT, KILL_AGENT, RESTART_REGISTRY_HAPROXY, UPGRADE)
                    .contains(this);
        }

        /** Returns whether the step can make {@code registry-haproxy} reload HAProxy. */
        boolean mayReloadHaproxy() {
            return EnumSet.of(EDIT_BACKEND, RENEW_HAPROXY_CERTIFICATE, GROW_BACKEND, UPGRADE)
                    .contains(this);
        }
    }

    private final Site site;
    private final OperatedCluster cluster;
    private final Definitions definitions;
    private final Choices choices;
    private final RandomChecks checks;
    private String gossipKey = Cluster.GOSSIP_KEY;
    private int lastPort = 20_000;
    private Duration downtime = Duration.ZERO;
    private boolean allowsAlarms;

    Routine(Site site, Choices choices) {
        this.site = site;
        this.choices = choices;
        cluster = site.cluster;
        definitions = site.definitions;
        checks = new RandomChecks(site, choices);
    }

    /** Registers the instances and checks, and starts the health watch and the clients. */
    void setUp() throws IOException {
        cluster.members().forEach(host -> addInstance(RandomChecks.DEPENDENCY, host));
        for (Service service : site.setup.services()) {
            for (int i = 0; i < service.instances(); i++) {
                addInstance(service.name(), pickHost());
            }
            if (service.hasBackup()) {
                addInstance(service.backupName(), pickHost());
            }
        }
        for (Member host : cluster.members()) {
            if (choices.chance(50)) {
                definitions.add(checks.ofNode(host, 0));
            }
        }
        site.awaitSettled();
        site.alarms.configureWatch();
        site.traffic.start(site.balancer.host.node(), site.setup.services());
    }

    private void addInstance(String service, Member host) {
        var instance = new Instance(service, host, ++lastPort, /* usesApi= */ choices.chance(50));
        List<Check> itsChecks = Stream.generate(() -> checks.ofInstance(instance, 0))
                .limit(choices.oneOf(1, 1, 1, 2))
                .toList();
        itsChecks.forEach(site.alarms::expectFirstResult);
        definitions.add(instance, itsChecks);
    }

    void perform(Step step) throws IOException, InterruptedException {
        downtime = Duration.ZERO;
        allowsAlarms = step == Step.KILL_AGENT;
        switch (step) {
            case ADD_CHECK -> addCheck();
            case ADD_SLOW_CHECK ->
                add(checks.ofInstance(
                        choices.pick(definitions.instancesOf(smallestService().name())), SLOW_CHECK_SECONDS));
            case EDIT_CHECK -> editCheck(pickCheck());
            case RENAME_CHECK -> renameCheck(pickCheck());
            case REMOVE_CHECK -> removeCheck();
            case EDIT_SERVICE -> definitions.edit(choices.pick(definitions.instances()));
            case EDIT_BACKEND -> editBackend(choices.pick(site.setup.services()));
            case RELOAD -> reload();
            case RESTART_AGENT -> restart(choices.pick(site.restartableHosts()), "TERM", 0);
            case KILL_AGENT -> restart(choices.pick(site.restartableHosts()), "KILL", choices.oneOf(0, 1, 2));
            case RESTART_REGISTRY_HAPROXY -> restartBalancer();
            case RENEW_AGENT_CERTIFICATE -> renewAgentCertificate(pickHost());
            case RENEW_HAPROXY_CERTIFICATE -> renewHaproxyCertificate();
            case ROTATE_GOSSIP_KEY -> rotateGossipKey(pickHost());
            case ROTATE_TOKEN -> rotateToken();
            case GROW_BACKEND -> grow(smallestService());
            case SAVE_SNAPSHOT -> saveSnapshot(pickHost());
            case DEPLOY -> deploy(choices.pick(site.setup.services()));
            case UPGRADE -> upgrade();
        }
    }

    /** Returns the longest time for which the latest step had an agent or {@code registry-haproxy} down. */
    Duration downtime() {
        return downtime;
    }

    /** Returns whether the latest step may cause notifications and failures in the health history. */
    boolean allowsAlarms() {
        return allowsAlarms;
    }

    private void addCheck() throws InterruptedException {
        int delaySeconds = choices.oneOf(0, 3);
        add(
                choices.chance(30)
                        ? checks.ofNode(pickHost(), delaySeconds)
                        : checks.ofInstance(choices.pick(definitions.instances()), delaySeconds));
    }

    /** Adds a check. An instance that gets its only check through the API is out of service until that passes. */
    private void add(Check check) throws InterruptedException {
        boolean causesOutage = check.usesApi()
                && check.instance() != null
                && definitions.checks().stream().noneMatch(other -> other.instance() == check.instance());
        if (!causesOutage) {
            definitions.add(check);
            return;
        }
        allowsAlarms = true;
        site.traffic.setPaused(true);
        definitions.add(check);
        site.awaitSettled();
        // Aliases on other hosts follow a short outage with a delay.
        site.traffic.awaitRequests();
        site.awaitSettled();
        site.traffic.setPaused(false);
    }

    private void editCheck(Check check) {
        definitions.replace(check, check.withProbe(checks.probe(check.host(), check.instance(), choices.oneOf(0, 3))));
    }

    private void renameCheck(Check check) {
        definitions.replace(check, check.withId(checks.newId()));
    }

    /** Keeps the last check, so that later steps have one to change. */
    private void removeCheck() {
        if (definitions.checks().size() > 1) {
            definitions.remove(pickCheck());
        }
    }

    private void editBackend(Service service) {
        Map.Entry<String, ?> edit = choices.oneOf(
                Map.entry("drain", "1m"),
                Map.entry("balance", "leastconn"),
                Map.entry("check", Map.of("path", "/health")),
                Map.entry("filter", "Service.Port != 1"),
                Map.entry("health", "warning"));
        site.balancer.edit(service, edit.getKey(), edit.getValue());
    }

    private void reload() throws IOException, InterruptedException {
        cluster.members().forEach(definitions::reload);
        site.balancer.signalReload();
        // HAProxy loses its stick tables if it is reloaded within ten seconds of its start. registry-haproxy waits for
        // that, but systemctl does not.
        if (site.traffic.stickTableKeys().isEmpty()) {
            site.balancer.reloadHaproxy();
        }
    }

    private void restart(Member host, String signal, int delaySeconds) throws InterruptedException {
        long startNanos = System.nanoTime();
        site.restart(host, signal, Duration.ofSeconds(delaySeconds));
        recordDowntime(startNanos);
    }

    private void restartBalancer() throws IOException, InterruptedException {
        long startNanos = System.nanoTime();
        site.balancer.restart();
        recordDowntime(startNanos);
    }

    private void recordDowntime(long startNanos) {
        downtime = Collections.max(List.of(downtime, Duration.ofNanos(System.nanoTime() - startNanos)));
    }

    private void renewAgentCertificate(Member host) throws IOException {
        cluster.note("renew the certificate of %s", host);
        site.issueCertificate(host);
        definitions.reload(host);
    }

    private void renewHaproxyCertificate() throws IOException, InterruptedException {
        String subject = site.authority.issue(site.balancer.certificate, "localhost");
        site.balancer.signalReload();
        for (Service service : site.setup.services()) {
            if (service.protocol() == Protocol.HTTPS) {
                cluster.await("HAProxy presents " + subject)
                        .until(() -> site.traffic.certificateSubject(service).equals(subject));
            }
        }
    }

    /** Follows "Rotate the gossip key" in docs/guides/gossip-encryption.md. */
    private void rotateGossipKey(Member host) {
        var bytes = new byte[32];
        choices.random().nextBytes(bytes);
        String newKey = Base64.getEncoder().encodeToString(bytes);
        cluster.note("rotate the gossip key through %s", host);
        host.call("POST", KEYRING, Map.of("Key", newKey));
        host.call("PUT", KEYRING, Map.of("Key", newKey));
        host.call("DELETE", KEYRING, Map.of("Key", gossipKey));
        cluster.members().forEach(member -> member.node().agent().reconfigure("encrypt", newKey));
        gossipKey = newKey;
    }

    private void rotateToken() {
        Holder holder = choices.pick(Stream.of(Holder.values())
                .filter(each -> each != Holder.AGENTS || site.setup.acls() == Acls.AGENT_TOKEN)
                .toList());
        cluster.note("rotate the token of %s", holder);
        site.tokens.rotate(site.server(), holder, () -> {
            switch (holder) {
                case APPLICATIONS -> definitions.registerAll();
                case AGENTS -> site.configureAgentTokens();
                case HAPROXY -> site.balancer.reload();
                case NOTIFICATIONS -> site.alarms.configureWatch();
            }
        });
    }

    private void grow(Service service) {
        int slots = site.balancer.slots(service);
        while (definitions.instancesOf(service.name()).size() <= slots) {
            addInstance(service.name(), pickHost());
        }
    }

    private void saveSnapshot(Member host) {
        cluster.note("save a snapshot through %s", host);
        assertThat(host.send("GET", "/v1/snapshot").status()).isEqualTo(200);
    }

    /** Follows "Perform a rolling deployment" in docs/guides/deployments.md. */
    private void deploy(Service service) throws InterruptedException {
        if (definitions.instancesOf(service.name()).size() == 1) {
            addInstance(service.name(), pickHost());
            site.awaitSettled();
        }
        Instance instance = choices.pick(definitions.instancesOf(service.name()));
        cluster.note("deploy %s", instance);
        site.alarms.expectMaintenance(instance);
        site.traffic.setDeparting(instance.id);
        maintain(instance, "-enable");
        instance.isRestarting = true;
        site.traffic.awaitRequests();
        instance.isRestarting = false;
        site.traffic.setDeparting("");
        maintain(instance, "-disable");
    }

    private void maintain(Instance instance, String change) {
        String token = "-token=" + site.tokens.secret(Holder.APPLICATIONS);
        Launcher.Result result = instance.host
                .node()
                .cli("maint", change, "-service=" + instance.id, "-reason=deploy", "-wait=2m", "-haproxy", token);
        assertThat(result.exit()).as(result.all()).isZero();
    }

    /** Does what the packages do on the next host, in the order of docs/guides/upgrade.md. */
    private void upgrade() throws IOException, InterruptedException {
        if (site.hostsToUpgrade().isEmpty()) {
            return;
        }
        Member host = site.hostsToUpgrade().getFirst();
        cluster.note("upgrade %s", host);
        if (site.installAgent(host)) {
            restart(host, "TERM", 0);
        }
        if (site.installBalancer(host)) {
            restartBalancer();
        }
    }

    private Service smallestService() {
        return Collections.min(
                site.setup.services(),
                Comparator.comparingInt(
                        service -> definitions.instancesOf(service.name()).size()));
    }

    private Member pickHost() {
        return choices.pick(cluster.members());
    }

    private Check pickCheck() {
        return choices.pick(definitions.checks());
    }
}
