package registry.it.cluster;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.it.ProcessStats;

/**
 * Samples the memory, open files, threads and disk usage of processes over time to detect leaks.
 */
final class ResourceUsage {
    private final long begin = System.nanoTime();
    private final Map<String, Watched> processes = new LinkedHashMap<>();

    /** The samples of one process, each with a value for every {@link Metric}. */
    private record Watched(long pid, Path data, List<long[]> samples) {}

    /** A measured resource and the absolute growth that is tolerated. */
    private enum Figure {
        MEMORY("memory (MB)", 12),
        FILES("open files", 15),
        THREADS("threads", 8),
        DISK("disk (MB)", 40);

        private final String title;
        private final long tolerated;

        Figure(String title, long tolerated) {
            this.title = title;
            this.tolerated = tolerated;
        }
    }

    /**
     * Adds a process to be sampled.
     *
     * @param dataDir the directory whose total size counts as the disk usage of the process
     */
    void watch(String name, long pid, Path data) {
        processes.put(name, new Watched(pid, data, new ArrayList<>()));
    }

    Duration length() {
        return Duration.ofNanos(System.nanoTime() - begin);
    }

    /** Adds a sample of each process. */
    synchronized void take() {
        for (Watched process : processes.values()) {
            Path proc = Path.of("/proc", Long.toString(process.pid));
            process.samples.add(
                    new long[] {
                        ProcessStats.of(process.pid).residentBytes() >> 20,
                        files(proc.resolve("fd")).size(),
                        files(proc.resolve("task")).size(),
                        bytes(process.data) >> 20
                    });
        }
    }

    /**
     * Returns a description of each metric whose peak in the last third of the run exceeds its peak
     * in the second third by more than the tolerance and by more than 10%. The first third is
     * ignored because caches and pools are still filling.
     */
    synchronized List<String> risen() {
        var risen = new ArrayList<String>();
        processes.forEach((name, process) -> {
            int third = process.samples.size() / 3;
            for (Figure figure : Figure.values()) {
                long before = most(process.samples.subList(third, 2 * third), figure);
                long after = most(process.samples.subList(2 * third, 3 * third), figure);
                if (after > before + Math.max(figure.tolerated, before / 10)) {
                    risen.add(
                            "%s of %s grew from %d to %d"
                                    .formatted(figure.title, name, before, after));
                }
            }
        });
        return risen;
    }

    private static long most(List<long[]> samples, Figure figure) {
        return samples.stream().mapToLong(sample -> sample[figure.ordinal()]).max().orElse(0);
    }

    /** Writes all samples as comma-separated values. */
    synchronized void write(Path file) throws IOException {
        var rows = new ArrayList<String>();
        rows.add("process,sample,memory_mb,files,threads,disk_mb");
        processes.forEach((process, watched) -> {
            for (int i = 0; i < watched.samples.size(); i++) {
                long[] sample = watched.samples.get(i);
                rows.add(
                        process
                                + ","
                                + i
                                + ","
                                + Arrays.stream(sample)
                                        .mapToObj(Long::toString)
                                        .collect(Collectors.joining(",")));
            }
        });
        Files.write(file, rows);
    }

    private static List<Path> files(Path folder) {
        try (Stream<Path> files = Files.list(folder)) {
            return files.toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the total size of the files under a directory, or 0 if it does not exist. */
    private static long bytes(Path folder) {
        if (!Files.isDirectory(folder)) {
            return 0;
        }
        long sum = 0;
        for (Path file : files(folder)) {
            try {
                sum += Files.isDirectory(file) ? bytes(file) : Files.size(file);
            } catch (NoSuchFileException e) {
                // The file was deleted after the directory was listed.
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return sum;
    }
}
