package registry.agent.metrics;

import java.io.IOException;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryUsage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.SortedMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.common.os.FileDescriptorLimit;
import registry.common.os.HeapMonitor;

/**
 * Gauges for the memory, garbage collection and threads of this process. A gauge uses Consul's metric name if Consul
 * has an equivalent.
 */
public final class ProcessMetrics implements Metrics.Gauges {
    private static final SortedMap<String, String> NO_LABELS = Collections.emptySortedMap();

    @Override
    public void read(Sink sink) {
        MemoryUsage heap = ManagementFactory.getMemoryMXBean().getHeapMemoryUsage();
        MemoryUsage nonHeap = ManagementFactory.getMemoryMXBean().getNonHeapMemoryUsage();
        long runs = 0;
        long pauseMillis = 0;
        for (GarbageCollectorMXBean collector : ManagementFactory.getGarbageCollectorMXBeans()) {
            runs += Math.max(0, collector.getCollectionCount());
            pauseMillis += Math.max(0, collector.getCollectionTime());
        }
        sink.put("runtime.alloc_bytes", heap.getUsed());
        sink.put("runtime.num_threads", ManagementFactory.getThreadMXBean().getThreadCount());
        sink.put("runtime.sys_bytes", heap.getCommitted() + nonHeap.getCommitted());
        sink.put("runtime.total_gc_pause_ns", pauseMillis * 1e6);
        sink.put("runtime.total_gc_runs", runs);
        sink.put("jvm.heap_max_bytes", heap.getMax());
        sink.put("jvm.heap_used_percent", HeapMonitor.ofProcess().percent());
    }

    /**
     * Writes the standard Prometheus process metrics (prometheus.io/docs/instrumenting/writing_clientlibs), and the
     * thread count as {@code go_goroutines}. Existing dashboards and alerts for Consul depend on these metrics. The
     * file descriptor and memory metrics are omitted on systems without {@code /proc}.
     */
    static void writeTo(PrometheusFormatter text) {
        int threads = ManagementFactory.getThreadMXBean().getThreadCount();
        text.gauge("go_goroutines", NO_LABELS, threads);
        ProcessHandle.Info process = ProcessHandle.current().info();
        process.totalCpuDuration()
                .ifPresent(time -> text.counter("process_cpu_seconds_total", NO_LABELS, time.toMillis() / 1e3));
        process.startInstant()
                .ifPresent(start -> text.gauge("process_start_time_seconds", NO_LABELS, start.toEpochMilli() / 1e3));
        try (Stream<Path> open = Files.list(Path.of("/proc/self/fd"))) {
            text.gauge("process_open_fds", NO_LABELS, open.count());
            text.gauge("process_max_fds", NO_LABELS, FileDescriptorLimit.limit());
            String status = Files.readString(Path.of("/proc/self/status"));
            memoryGauge(text, "process_resident_memory_bytes", status, "VmRSS");
            memoryGauge(text, "process_virtual_memory_bytes", status, "VmSize");
        } catch (IOException e) {
            return;
        }
    }

    private static void memoryGauge(PrometheusFormatter text, String name, String status, String field) {
        Matcher kilobytes = Pattern.compile("(?m)^" + field + ":\\s+(\\d+)").matcher(status);
        if (kilobytes.find()) {
            text.gauge(name, NO_LABELS, Double.parseDouble(kilobytes.group(1)) * 1024);
        }
    }
}
