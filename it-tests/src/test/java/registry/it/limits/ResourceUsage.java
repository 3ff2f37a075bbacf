package registry.it.limits;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.it.fixture.JvmFootprint;
import registry.it.fixture.ProcessStats;

/** Samples the memory, open files, threads and disk usage of processes over time to detect leaks. */
final class ResourceUsage {
    private final Map<String, MonitoredProcess> processes = new LinkedHashMap<>();

    /** The samples of one process, each with a value for every {@link Metric}. */
    private record MonitoredProcess(long pid, boolean isJvm, Path dataDir, List<long[]> samples) {}

    /**
     * A measured resource and the amount by which it may grow without counting as a leak. Growth of up to 10% is always
     * tolerated, even if it exceeds this amount.
     */
    private enum Metric {
        MEMORY("memory (MB)", 12),
        LIVE_HEAP("live heap (KB)", 3 << 10),
        FILES("open files", 15),
        THREADS("threads", 8),
        DISK("disk (MB)", 40);

        private final String title;
        private final long toleratedGrowth;

        Metric(String title, long toleratedGrowth) {
            this.title = title;
            this.toleratedGrowth = toleratedGrowth;
        }
    }

    /**
     * Adds a process to be sampled.
     *
     * @param isJvm whether the process has a heap. Measuring it causes a full garbage collection.
     * @param dataDir the directory whose total size counts as the disk usage of the process
     */
    void watch(String name, long pid, boolean isJvm, Path dataDir) {
        processes.put(name, new MonitoredProcess(pid, isJvm, dataDir, new ArrayList<>()));
    }

    /** Returns the number of samples that every process has. */
    synchronized int sampleCount() {
        return processes.values().stream()
                .mapToInt(each -> each.samples.size())
                .min()
                .orElse(0);
    }

    /** Adds a sample of each process. */
    synchronized void takeSample() throws IOException {
        for (MonitoredProcess process : processes.values()) {
            Path proc = Path.of("/proc", Long.toString(process.pid));
            process.samples.add(new long[] {
                ProcessStats.of(process.pid).residentBytes() >> 20,
                process.isJvm ? JvmFootprint.liveHeapBytes(process.pid) >> 10 : 0,
                listFiles(proc.resolve("fd")).size(),
                listFiles(proc.resolve("task")).size(),
                directorySize(process.dataDir) >> 20
            });
        }
    }

    /**
     * Returns a description of each metric whose median grew by more than its tolerance from the middle third of the
     * run to the last third. The first third is ignored because caches and pools are still filling. Peaks would mistake
     * a brief spike in resident memory for a leak.
     */
    synchronized List<String> suspectedLeaks() {
        var leaks = new ArrayList<String>();
        processes.forEach((name, process) -> {
            for (Metric metric : Metric.values()) {
                long before = medians(process, metric).get(1);
                long after = medians(process, metric).get(2);
                if (after > before + Math.max(metric.toleratedGrowth, before / 10)) {
                    leaks.add("%s of %s grew from %d to %d".formatted(metric.title, name, before, after));
                }
            }
        });
        return leaks;
    }

    /** Returns a table of each process's CPU time, and its median memory in each third of the run. */
    synchronized String report() {
        String row = "%-18s%-26s%-26s%s%n";
        var table = new StringBuilder(row.formatted("process", Metric.LIVE_HEAP.title, Metric.MEMORY.title, "CPU (s)"));
        processes.forEach((name, process) -> table.append(row.formatted(
                name,
                process.isJvm ? medians(process, Metric.LIVE_HEAP) : "",
                medians(process, Metric.MEMORY),
                ProcessStats.of(process.pid).cpu().toSeconds())));
        return table.toString();
    }

    /** Returns the median of each third of the run. */
    private static List<Long> medians(MonitoredProcess process, Metric metric) {
        int third = process.samples.size() / 3;
        return Stream.of(0, third, 2 * third)
                .map(start -> median(process.samples.subList(start, start + third), metric))
                .toList();
    }

    private static long median(List<long[]> samples, Metric metric) {
        long[] values = samples.stream()
                .mapToLong(sample -> sample[metric.ordinal()])
                .sorted()
                .toArray();
        return values[values.length / 2];
    }

    /** Writes all samples as comma-separated values. */
    synchronized void write(Path file) throws IOException {
        var rows = new ArrayList<String>();
        rows.add("process,sample,memory_mb,live_heap_kb,files,threads,disk_mb");
        processes.forEach((process, watched) -> {
            for (int i = 0; i < watched.samples.size(); i++) {
                long[] sample = watched.samples.get(i);
                rows.add(process
                        + ","
                        + i
                        + ","
                        + Arrays.stream(sample).mapToObj(Long::toString).collect(Collectors.joining(",")));
            }
        });
        Files.write(file, rows);
    }

    private static List<Path> listFiles(Path directory) {
        try (Stream<Path> files = Files.list(directory)) {
            return files.toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the total size of the files under a directory, or 0 if it does not exist. */
    private static long directorySize(Path directory) {
        if (!Files.isDirectory(directory)) {
            return 0;
        }
        long sum = 0;
        for (Path file : listFiles(directory)) {
            try {
                sum += Files.isDirectory(file) ? directorySize(file) : Files.size(file);
            } catch (NoSuchFileException e) {
                // The file was deleted after the directory was listed.
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return sum;
    }
}
