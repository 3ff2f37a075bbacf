package registry.simulation;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Random routine work and faults. Operations overlap unless they have the same target. */
final class Operations {
    private final Site site;
    private final Random random;
    private final Map<String, Integer> busyUntil = new HashMap<>();

    /** The seconds from now until the last step of the operation that is being scheduled. */
    private int offset;

    Operations(Site site, Random random) {
        this.site = site;
        this.random = random;
    }

    boolean isIdle() {
        return busyUntil.values().stream().allMatch(end -> end < site.now());
    }

    void startRoutineWork() {
        String service = pick(List.of("web", "shop"));
        Balancer balancer = pick(site.balancers);
        // The first worker runs the services that have only one instance.
        Host worker = pick(site.workers.subList(1, 3));
        switch (random.nextInt(12)) {
            case 0 -> start("rolling deployment", () -> deployInPlace(service), service);
            case 1 -> start("replacement", () -> replace(service), service);
            case 2 -> start("scaling", () -> scale(service), service);
            case 3 -> start("batch job", () -> runOnce("job" + site.now(), between(1, 200)), "job");
            case 4 -> start("preview", () -> runOnce("preview", 0), "preview");
            case 5 -> start("reboot", () -> reboot(worker), worker.name, "web", "shop", "job", "preview");
            case 6 -> start("reboot", () -> reboot(balancer.host), balancer.host.name, "balancers");
            case 7 -> start("rolling restart", this::restartServers, "servers");
            case 8 ->
                start(
                        "controller restart",
                        () -> toggle(between(1, 4), on -> balancer.isControllerRunning = !on),
                        balancer.host.name,
                        "balancers",
                        "web",
                        "shop");
            case 9 -> start("recurring job", () -> repeatJob(worker), worker.name, "servers");
            case 10 -> start("abandoned deployment", () -> crashLoop(worker, between(10, 200)), worker.name, "servers");
            default -> start("reload", balancer::reload, balancer.host.name);
        }
    }

    /** The faults that are too rare in random runs, because they exclude other operations. */
    enum RareFault {
        CRASH_LOOP,
        LOST_TAG,
        IDLE_SERVICE,
        OVERLAPPING_OUTAGES,
        DATABASE_RESTART
    }

    void startFault(RareFault fault) {
        Host worker = pick(site.workers);
        switch (fault) {
            case CRASH_LOOP -> start("crash loop", () -> crashLoop(worker, between(500, 700)), worker.name, "servers");
            case OVERLAPPING_OUTAGES -> startAlone("overlapping outages", this::failBothBackends);
            case DATABASE_RESTART -> startAlone("database restart", this::restartDatabase);
            case LOST_TAG -> startAlone("lost tag", () -> loseTag(worker));
            case IDLE_SERVICE -> startAlone("idle service", this::failAndBecomeIdle);
        }
    }

    void startFault() {
        String service = pick(List.of("web", "shop", "db", "cache", "cart"));
        List<App> apps = random.nextBoolean() ? site.apps(service) : List.of(pick(site.apps(service)));
        String ids =
                " " + apps.stream().map(app -> app.host.name + "/" + app.id).toList();
        Host worker = pick(site.workers);
        Host server = pick(site.servers);
        Balancer balancer = pick(site.balancers);
        double rate = pick(List.of(0.05, 0.3, 0.75, 1.0));
        switch (random.nextInt(17)) {
            case 0, 1 -> fault("crash" + ids, on -> apps.forEach(app -> app.isRunning = !on), service);
            case 2, 3 ->
                fault(
                        "error rate " + rate + ids,
                        on -> apps.forEach(app -> app.errorRate = on ? rate : 0),
                        service + " requests");
            case 4 -> fault("maintenance" + ids, on -> apps.forEach(app -> app.isInMaintenance = on), service);
            case 5 ->
                fault(
                        "firewall" + ids,
                        on -> apps.forEach(app -> app.isBlocked = on && !service.equals("cache")),
                        service);
            case 6 -> fault("power failure", on -> setPower(worker, !on, false), worker.name);
            case 7 -> fault("shutdown", on -> setPower(worker, !on, true), worker.name);
            case 8 -> fault("power failure", on -> server.isOn = !on, server.name, "servers");
            case 9 ->
                fault("quorum loss", on -> site.servers.forEach(host -> host.isOn = !on || host == server), "servers");
            case 10 ->
                fault("stopped controller", on -> balancer.isControllerRunning = !on, balancer.host.name, "balancers");
            case 11 -> fault("power failure", on -> balancer.host.isOn = !on, balancer.host.name, "balancers");
            case 12 -> fault("no primary", on -> site.apps("db").getFirst().tag = on ? "replica" : "primary", "db");
            case 13, 14, 15 -> startFault(pick(List.of(RareFault.values())));
            default -> start("broken first deployment", () -> runOnce("job" + site.now(), between(300, 600)), "job");
        }
    }

    private void repeatJob(Host host) {
        String service = "job" + site.now();
        boolean reusesId = random.nextBoolean();
        int maxSeconds = pick(List.of(1, 5, 60));
        int maxGap = pick(List.of(15, 100));
        while (offset < 400) {
            List<App> run = new ArrayList<>();
            then(between(10, maxGap), () -> run.add(register(service, host, reusesId)));
            then(between(2, 7), () -> run.getFirst().isRunning = true);
            then(between(2, maxSeconds + 1), () -> site.remove(run.getFirst()));
        }
    }

    /** Registers instances that never pass, and deregisters each before it counts as an outage. */
    private void crashLoop(Host host, int seconds) {
        String service = "job" + site.now();
        boolean reusesId = random.nextBoolean();
        int gap = between(4, 50);
        if (random.nextBoolean()) {
            App app = register(service, host, reusesId);
            app.isRunning = true;
            then(10, () -> site.remove(app));
        }
        // The delay counts from the second attempt, and the message waits for the next attempt.
        then(0, () -> site.crashLoops.put(service, site.now() + 3 * gap + 20));
        while (offset < seconds) {
            List<App> attempt = new ArrayList<>();
            then(between(gap, gap + 3), () -> attempt.add(register(service, host, reusesId)));
            then(between(5, 7), () -> site.remove(attempt.getFirst()));
        }
        then(0, () -> site.crashLoops.remove(service));
        offset += 2 * gap;
    }

    private App register(String service, Host host, boolean reusesId) {
        App app = site.add(service, host);
        app.id = reusesId ? service : app.id;
        return app;
    }

    /** A deployment omits the tag of a publish rule, and HAProxy later loses the backend. */
    private void loseTag(Host host) {
        App app = site.add("preview", host);
        app.isRunning = true;
        List<Backend> backends = site.balancers.stream()
                .map(each -> each.backend("public:preview"))
                .toList();
        then(10, () -> backends.forEach(each -> each.requestsPerSecond = 5));
        then(10, () -> app.tag = "lost");
        then(0, () -> site.oracle.unrecovered.add("preview"));
        then(between(40, 100), () -> backends.forEach(each -> each.exists = false));
        then(50, () -> site.oracle.checkEnded("preview"));
        then(0, () -> {
            site.oracle.unrecovered.remove("preview");
            site.remove(app);
            for (Backend backend : backends) {
                backend.requestsPerSecond = 0;
                backend.resetCounters();
                backend.exists = true;
            }
        });
    }

    /**
     * A service fails under traffic until its clients give up. Its failures then expire, or are lost in a restart, and
     * it fails again.
     */
    private void failAndBecomeIdle() {
        List<App> apps = site.apps("shop");
        List<Backend> backends =
                site.balancers.stream().map(each -> each.backend("shop")).toList();
        Consumer<Double> setRate = rate -> backends.forEach(each -> each.requestsPerSecond = rate);
        Consumer<Boolean> errors = on -> apps.forEach(app -> app.errorRate = on ? 1 : 0);
        Consumer<Boolean> crash = on -> apps.forEach(app -> app.isRunning = !on);
        setRate.accept(5.0);
        errors.accept(true);
        then(40, () -> setRate.accept(0.0));
        then(1, () -> errors.accept(false));
        then(0, () -> site.oracle.unrecovered.add("shop"));
        if (random.nextBoolean()) {
            then(between(25, 100), () -> site.balancers.forEach(each -> each.isControllerRunning = false));
            then(between(1, 4), () -> site.balancers.forEach(each -> each.isControllerRunning = true));
        } else {
            then(290, () -> site.oracle.checkStillDown("shop"));
        }
        then(50, () -> site.oracle.checkEnded("shop"));
        then(0, () -> site.oracle.unrecovered.remove("shop"));
        boolean crashes = random.nextBoolean();
        Consumer<Boolean> next = crashes ? crash : errors;
        then(between(60, 200), () -> {
            site.oracle.forgetOutage("shop");
            setRate.accept(!crashes || random.nextBoolean() ? 5.0 : 0.0);
            next.accept(true);
        });
        then(45, () -> next.accept(false));
        then(0, () -> setRate.accept(5.0));
    }

    /** One backend of a service stays down, while the other fails twice. */
    private void failBothBackends() {
        List<App> apps = new ArrayList<>(site.apps("cart"));
        Collections.shuffle(apps, random);
        App first = apps.getFirst();
        App second = apps.getLast();
        String key = second.tag + ":cart";
        site.balancers.forEach(each -> each.backend(key).requestsPerSecond = 20);
        first.isRunning = false;
        for (int i = 0; i < 2; i++) {
            Consumer<Boolean> failure = pick(List.of(
                    on -> second.isRunning = !on, on -> second.isBlocked = on, on -> second.errorRate = on ? 1 : 0));
            then(between(80, 120), () -> site.oracle.forgetOutage(key));
            then(1, () -> failure.accept(true));
            then(between(45, 60), () -> failure.accept(false));
        }
        then(between(1, 60), () -> first.isRunning = true);
    }

    /**
     * The database behind a connection pool restarts. Sometimes it first refuses connections until its clients give up,
     * which must not look like a recovery.
     */
    private void restartDatabase() {
        App app = site.apps("orders").getFirst();
        Consumer<Double> setRate =
                rate -> site.balancers.forEach(each -> each.backend("orders").requestsPerSecond = rate);
        if (random.nextBoolean()) {
            // An earlier incident must end first, because it would include this outage.
            then(60, () -> app.isRefusing = true);
            then(40, () -> setRate.accept(0.0));
            then(150, () -> site.oracle.checkStillDown("orders"));
        }
        then(1, () -> app.isRunning = false);
        then(0, () -> app.isRefusing = false);
        then(random.nextBoolean() ? 0 : 5, () -> setRate.accept(2.0));
        then(between(20, 90), () -> app.isRunning = true);
        then(120, () -> site.oracle.checkResolved("orders"));
    }

    /** Starts an operation whose outcome can be predicted only if nothing else is going on. */
    private void startAlone(String name, Runnable schedule) {
        Stream<String> services =
                Stream.of("shop", "shop requests", "cart", "cart requests", "preview", "servers", "balancers");
        start(
                name,
                schedule,
                Stream.concat(services, site.hosts.stream().map(host -> host.name))
                        .toArray(String[]::new));
    }

    private void deployInPlace(String service) {
        for (App app : site.apps(service)) {
            then(2, () -> app.isInMaintenance = true);
            then(10, () -> app.isRunning = false);
            then(between(1, 150), () -> app.isRunning = true);
            then(2, () -> app.isInMaintenance = false);
        }
    }

    /** Replaces one instance after another, so the service can be degraded for many minutes. */
    private void replace(String service) {
        for (App old : site.apps(service)) {
            List<App> added = new ArrayList<>();
            then(0, () -> added.add(site.add(service, old.host)));
            then(between(1, 200), () -> added.getFirst().isRunning = true);
            then(2, () -> site.remove(old));
        }
    }

    private void scale(String service) {
        runOnce(service, between(1, 60));
    }

    private void runOnce(String service, int startupSeconds) {
        App app = site.add(service, pick(site.workers));
        app.isRunning = startupSeconds == 0;
        then(startupSeconds, () -> app.isRunning = true);
        then(between(10, 200), () -> deregister(app));
    }

    /** Waits for the host, because a job that disappears with its host must be dismissed. */
    private void deregister(App app) {
        if (app.host.isOn && site.leader.hasLeader && app.host.catalog.containsKey(app)) {
            site.remove(app);
        } else {
            busyUntil.merge(app.service, site.now() + 5, Math::max);
            site.clock.after(Duration.ofSeconds(1), () -> deregister(app));
        }
    }

    private void reboot(Host host) {
        boolean leaves = site.workers.contains(host) && random.nextBoolean();
        host.isInMaintenance = true;
        then(15, () -> setPower(host, false, leaves));
        then(between(20, 500), () -> setPower(host, true, leaves));
        then(between(5, 60), () -> host.isInMaintenance = false);
    }

    private static void setPower(Host host, boolean isOn, boolean leaves) {
        host.isOn = isOn;
        host.hasLeft = leaves && !isOn;
    }

    private void restartServers() {
        for (Host server : site.servers) {
            then(between(6, 20), () -> {
                server.isOn = false;
                site.electionEndsAt = site.now() + between(0, 4);
            });
            then(between(3, 150), () -> server.isOn = true);
        }
        then(0, () -> site.isWatchRestarting = true);
    }

    private void fault(String name, Consumer<Boolean> setActive, String... targets) {
        start(name, () -> toggle(random.nextBoolean() ? between(2, 90) : between(90, 800), setActive), targets);
    }

    private void toggle(int seconds, Consumer<Boolean> setActive) {
        setActive.accept(true);
        then(seconds, () -> setActive.accept(false));
    }

    private void start(String name, Runnable schedule, String... targets) {
        if (Stream.of(targets).allMatch(target -> busyUntil.getOrDefault(target, 0) < site.now())) {
            offset = 0;
            schedule.run();
            Stream.of(targets).forEach(target -> busyUntil.put(target, site.now() + offset + 5));
            site.oracle.note("%s of %s until %ds".formatted(name, targets[0], site.now() + offset));
        }
    }

    private void then(int seconds, Runnable step) {
        offset += seconds;
        site.clock.after(Duration.ofSeconds(offset), step);
    }

    private int between(int min, int max) {
        return random.nextInt(min, max + 1);
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
