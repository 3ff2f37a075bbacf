package registry.it.haproxy;

import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import registry.it.haproxy.ChangeScenarios.Outcome;

/**
 * A benchmark of the packaged {@code registry-haproxy} that prints its results as a table. For counts, the table
 * reports the highest value of all runs. For other measurements, it reports the median. Two environment variables
 * control the benchmark:
 *
 * <ul>
 *   <li>{@code BENCH_RUNS=1}: the number of runs of each measurement (default: 5)
 *   <li>{@code BENCH_ROWS=faults,hop}: the sections of {@link #measure} to run (default: all)
 * </ul>
 */
final class HaproxyBench {
    /** The interval of background HAProxy reloads, which simulate an operator or another tool. */
    private static final Duration RELOAD_INTERVAL = Duration.ofSeconds(20);

    private static final Duration NO_RELOADS = Duration.ofDays(1);

    private final Path workDir;
    private final int runs;
    private final List<String> selectedSections;
    private final BenchmarkTable table = new BenchmarkTable();
    private int environmentCount;

    private HaproxyBench(Path workDir, int runs, List<String> selectedSections) {
        this.workDir = workDir;
        this.runs = runs;
        this.selectedSections = selectedSections;
    }

    /**
     * Runs the benchmark. The arguments are a directory for data and logs, which is emptied first, and the path of the
     * report.
     */
    public static void main(String[] arguments) throws IOException {
        Awaitility.setDefaultTimeout(WAIT_TIMEOUT);
        Path workDir = Path.of(arguments[0]).toAbsolutePath();
        clear(workDir);
        String rows = System.getenv().getOrDefault("BENCH_ROWS", "");
        var bench = new HaproxyBench(
                workDir,
                Integer.parseInt(System.getenv().getOrDefault("BENCH_RUNS", "5")),
                rows.isBlank() ? List.of() : Arrays.asList(rows.strip().split("[, ]+")));
        String before = loadAverage();
        long startNanos = System.nanoTime();
        bench.measure();
        String hostSummary = "%n%d cores, Linux %s; load %s before, %s after; %.0f s%n"
                .formatted(
                        Runtime.getRuntime().availableProcessors(),
                        System.getProperty("os.version"),
                        before,
                        loadAverage(),
                        Measurements.millisSince(startNanos) / 1e3);
        Files.writeString(Path.of(arguments[1]), bench.table + hostSummary);
        System.out.print(bench.table + hostSummary);
        System.exit(0);
    }

    private void measure() {
        runSection("checks", 1, this::checks);
        runSection("faults", 2, this::faults);
        runSection("frozen", 1, this::frozen);
        runSection("changes", 1, this::changes);
        runSection("hostile", 1, this::hostile);
        runSection("reloads", 1, this::reloads);
        runSection("scale", 1, this::scale);
        runSection("lag", 1, this::lag);
        runSection("reload-lag", 1, 1, NO_RELOADS, this::reloadLag);
        runSection("idle", 1, 1, NO_RELOADS, this::idle);
        // Use one backend, so that direct and proxied requests reach the same process.
        runSection("hop", 1, 1, RELOAD_INTERVAL, this::hop);
    }

    /**
     * Runs a section several times, each in a new environment. A failure during the warm-up or the measurement is
     * reported and does not abort the remaining runs.
     */
    private void runSection(String name, int agents, Consumer<HaproxyEnvironment> run) {
        runSection(name, agents, HaproxyEnvironment.BACKENDS, RELOAD_INTERVAL, run);
    }

    private void runSection(
            String name, int agents, int backends, Duration reloadInterval, Consumer<HaproxyEnvironment> run) {
        if (!selectedSections.isEmpty() && !selectedSections.contains(name)) {
            return;
        }
        for (int i = 0; i < runs; i++) {
            System.err.println("# " + name + ", run " + (i + 1));
            try (HaproxyEnvironment site =
                    HaproxyEnvironment.start(createRunDirectory(name), agents, backends, reloadInterval)) {
                try {
                    warmUp(site);
                    run.accept(site);
                } catch (RuntimeException | Error e) {
                    System.err.println("# NOT MEASURED: " + e + "\n" + site.logs());
                }
            }
        }
    }

    private Path createRunDirectory(String name) {
        try {
            return Files.createDirectories(workDir.resolve(name + "-" + ++environmentCount));
        } catch (IOException e) {
            throw new IllegalStateException("failed to create the working directory", e);
        }
    }

    /** Warms up JIT compilers, caches and HAProxy's connection pool. */
    private static void warmUp(HaproxyEnvironment site) {
        try (var load = new LoadGenerator(site.frontendPort(), 500)) {
            load.runFor(Duration.ofSeconds(2));
            load.stop();
        }
    }

    private void checks(HaproxyEnvironment site) {
        FaultScenarios.CheckResult checks = new FaultScenarios(site).failChecks(100, 200);
        double p99 = Measurements.quantile(checks.removalMillis(), 0.99);
        System.err.printf(
                "removal p50 %.1f p99 %.1f max %.1f, restore p50 %.1f p99 %.1f ms%n",
                Measurements.median(checks.removalMillis()),
                p99,
                Measurements.max(checks.removalMillis()),
                Measurements.median(checks.restoreMillis()),
                Measurements.quantile(checks.restoreMillis(), 0.99));
        table.add(BenchmarkRow.CHECK_OUT, p99);
        table.add(BenchmarkRow.CHECK_FAILED, checks.failed());
    }

    private void faults(HaproxyEnvironment site) {
        var faults = new FaultScenarios(site);
        recordFault(BenchmarkRow.KILL_200_OUT, BenchmarkRow.KILL_200_FAILED, faults.killBackend(200));
        recordFault(BenchmarkRow.KILL_1000_OUT, BenchmarkRow.KILL_1000_FAILED, faults.killBackend(1000));
        recordFault(BenchmarkRow.NODE_200_OUT, BenchmarkRow.NODE_200_FAILED, faults.killNode(200));
        recordFault(BenchmarkRow.NODE_1000_OUT, BenchmarkRow.NODE_1000_FAILED, faults.killNode(1000));
        recordFault(BenchmarkRow.FREEZE_200_OUT, BenchmarkRow.FREEZE_200_FAILED, faults.freezeBackend(200));
        recordFault(BenchmarkRow.FREEZE_1000_OUT, BenchmarkRow.FREEZE_1000_FAILED, faults.freezeBackend(1000));
        recordFault(BenchmarkRow.FROZEN_NODE_OUT, BenchmarkRow.FROZEN_NODE_FAILED, faults.freezeNode(200));
    }

    /**
     * Measures how quickly HAProxy stops using a frozen backend. The measurement runs twice, first with an HTTP check
     * in HAProxy and then with a TCP check. In both cases, the agent checks the backend every 10 seconds, which is a
     * typical interval.
     */
    private void frozen(HaproxyEnvironment site) {
        var faults = new FaultScenarios(site);
        site.instances().forEach(instance -> site.register(instance, Duration.ofSeconds(10)));
        recordFault(BenchmarkRow.FROZEN_HTTP_OUT, BenchmarkRow.FROZEN_HTTP_FAILED, faults.freezeBackend(20));
        site.applyServices(HaproxyEnvironment.serviceEntry(HaproxyEnvironment.WEB, site.frontendPort(), "drain: 5s"));
        site.awaitServing();
        recordFault(BenchmarkRow.FROZEN_TCP_OUT, BenchmarkRow.FROZEN_TCP_FAILED, faults.freezeBackend(20));
    }

    private void recordFault(BenchmarkRow removalRow, BenchmarkRow failedRow, FaultScenarios.Outcome outcome) {
        System.err.println(removalRow.label() + ": " + outcome);
        table.add(removalRow, outcome.removalMillis());
        table.add(failedRow, outcome.failed());
    }

    private void changes(HaproxyEnvironment site) {
        var changes = new ChangeScenarios(site);
        for (int i = 0; i < 3; i++) {
            table.add(BenchmarkRow.REGISTER, changes.registerToFirstRequest(200));
        }
        Outcome drained = changes.replaceAll(200, true);
        System.err.println("drained: " + drained);
        table.add(BenchmarkRow.DRAINED_FAILED, drained.failed());
        table.add(BenchmarkRow.DRAINED_RELOADS, drained.reloads());
        Outcome undrained = changes.replaceAll(200, false);
        System.err.println("undrained: " + undrained);
        table.add(BenchmarkRow.UNDRAINED_FAILED, undrained.failed());
        table.add(BenchmarkRow.UNDRAINED_RELOADS, undrained.reloads());
        ChangeScenarios.FlapResult flap = changes.flap(200, 20, Duration.ofSeconds(10));
        System.err.println(flap);
        table.add(BenchmarkRow.FLAP_RELOADS, flap.outcome().reloads());
        table.add(BenchmarkRow.FLAP_CPU, flap.cpuPercent());
        table.add(BenchmarkRow.FLAP_CONVERGENCE, flap.convergenceMillis());
        table.add(BenchmarkRow.FLAP_FAILED, flap.outcome().failed());
        ChangeScenarios.EmptyServiceResult emptyService = changes.failAllInstances(200, Duration.ofSeconds(2));
        System.err.println(emptyService);
        table.add(BenchmarkRow.EMPTY_KEEP, emptyService.keepFailed());
        table.add(BenchmarkRow.EMPTY_DROP, emptyService.dropMillis());
        table.add(BenchmarkRow.EMPTY_AFTER, emptyService.afterMillis() - 2000);
        table.add(BenchmarkRow.EMPTY_RECOVERY, emptyService.recoveredMillis());
        ChangeScenarios.OutageResult outage = changes.registryOutage(200, Duration.ofSeconds(15));
        System.err.println(outage);
        table.add(BenchmarkRow.OUTAGE_FAILED, outage.outcome().failed());
        table.add(BenchmarkRow.OUTAGE_LOST, HaproxyEnvironment.BACKENDS - outage.served());
        table.add(BenchmarkRow.OUTAGE_CATCH_UP, outage.catchUpMillis());
    }

    private void hostile(HaproxyEnvironment site) {
        site.applyServices(site.webService("slots: 16"));
        HostileRegistrations.Outcome outcome =
                new HostileRegistrations(site, Measurements.random("hostile registrations")).attack(200, 1_000);
        System.err.printf(
                "%d rejected by the registry, %d accepted but invalid; injections %s, not reported in status %s%n",
                outcome.rejected(), outcome.accepted(), outcome.injections(), outcome.unreported());
        table.add(BenchmarkRow.HOSTILE_INJECTIONS, outcome.injections().size());
        table.add(BenchmarkRow.HOSTILE_FAILED, outcome.failed());
        table.add(BenchmarkRow.HOSTILE_UNREPORTED, outcome.unreported().size());
        table.add(BenchmarkRow.HOSTILE_REGISTER, outcome.firstRequestMillis());
    }

    private void reloads(HaproxyEnvironment site) {
        var reloads = new ReloadScenarios(site, Measurements.random("bursts"));
        table.add(BenchmarkRow.RESTART_ERRORS, countRestartErrors(reloads, ReloadScenarios.RunningProcesses.ALL));
        table.add(
                BenchmarkRow.RESTART_NO_REGISTRY_ERRORS,
                countRestartErrors(reloads, ReloadScenarios.RunningProcesses.NO_REGISTRY));
        table.add(
                BenchmarkRow.RESTART_FILE_ONLY_ERRORS,
                countRestartErrors(reloads, ReloadScenarios.RunningProcesses.NONE));
        // The section runs five times by default, so 20 bursts per run add up to 100 bursts.
        ReloadScenarios.BurstResult bursts = reloads.runBursts(20, 200);
        System.err.println(bursts);
        table.add(BenchmarkRow.BURSTS_NOT_CONVERGED, bursts.errors().size());
        table.add(BenchmarkRow.BURSTS_FAILED, bursts.failed());
    }

    private static int countRestartErrors(ReloadScenarios reloads, ReloadScenarios.RunningProcesses running) {
        List<String> errors = reloads.restartHaproxy(running);
        System.err.println("HAProxy restarted, " + running + ": errors " + errors);
        return errors.size();
    }

    private void scale(HaproxyEnvironment site) {
        ScaleScenarios.Outcome outcome = new ScaleScenarios(site, 200, 20).measureChurn(50, Duration.ofSeconds(60));
        System.err.println(outcome);
        table.add(BenchmarkRow.SCALE_LAG, Measurements.max(outcome.lagMillis()));
        table.add(BenchmarkRow.SCALE_RELOADS, outcome.reloads());
        table.add(BenchmarkRow.SCALE_RSS, outcome.residentMegabytes());
        table.add(BenchmarkRow.SCALE_CPU, outcome.cpuPercent());
    }

    private void lag(HaproxyEnvironment site) {
        recordLag(BenchmarkRow.LAG, new ScaleScenarios(site, 100, 20).measureChurn(10, Duration.ofSeconds(30)));
    }

    private void reloadLag(HaproxyEnvironment site) {
        recordLag(
                BenchmarkRow.RELOAD_LAG,
                new ScaleScenarios(site, 100, 20).measureChurnDuringReloads(10, Duration.ofSeconds(30)));
    }

    private void recordLag(BenchmarkRow row, ScaleScenarios.Outcome outcome) {
        System.err.println(outcome);
        table.add(
                row, outcome.lost() > 0 ? Double.POSITIVE_INFINITY : Measurements.quantile(outcome.lagMillis(), 0.99));
    }

    private void idle(HaproxyEnvironment site) {
        var scale = new ScaleScenarios(site, 20, 10);
        table.add(BenchmarkRow.IDLE_CPU, scale.idleCpuPercent(Duration.ofSeconds(15), Duration.ofSeconds(30)));
    }

    private void hop(HaproxyEnvironment site) {
        var hop = new ProxyLatencyBenchmark(site);
        ProxyLatencyBenchmark.Latencies keep = hop.measure(false, 5, 4_000);
        ProxyLatencyBenchmark.Latencies close = hop.measure(true, 5, 2_000);
        System.err.println("keep-alive " + keep + ", close " + close);
        table.add(BenchmarkRow.HOP_KEEP, keep.added());
        table.add(BenchmarkRow.HOP_CLOSE, close.added());
    }

    private static String loadAverage() throws IOException {
        return Files.readString(Path.of("/proc/loadavg")).split(" ")[0];
    }

    private static void clear(Path directory) throws IOException {
        Files.createDirectories(directory);
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                if (!file.equals(directory)) {
                    Files.delete(file);
                }
            }
        }
    }
}
