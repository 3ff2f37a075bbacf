package registry.agent.http.local;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.os.HostEnvironment;
import registry.common.os.TextFiles;

/**
 * The builder of the {@code /v1/agent/host} response. Most values are read from Linux's {@code /proc}. Field names
 * match Consul's. Unknown values are 0 or empty.
 */
final class HostInfo {
    private static final Path PROC = Path.of("/proc");

    /** The names of Consul's memory fields, separated by spaces. */
    private static final String MEMORY_FIELDS =
            "total available used usedPercent free active inactive wired laundry buffers cached"
                    + " writeBack dirty writeBackTmp shared slab sreclaimable sunreclaim pageTables"
                    + " swapCached commitLimit committedAS highTotal highFree lowTotal lowFree"
                    + " swapTotal swapFree mapped vmallocTotal vmallocUsed vmallocChunk"
                    + " hugePagesTotal hugePagesFree hugePageSize";

    /** The {@code /proc/cpuinfo} key for each of Consul's string-valued CPU fields. */
    private static final Map<String, String> CPU_STRING_FIELDS = Map.of(
            "vendorId", "vendor_id",
            "family", "cpu family",
            "model", "model",
            "physicalId", "physical id",
            "coreId", "core id",
            "modelName", "model name",
            "microcode", "microcode");

    /** The response body. */
    record Report(
            Map<String, Object> memory,
            @JsonProperty("CPU") List<Map<String, Object>> cpu,
            Map<String, Object> host,
            Map<String, Object> disk,
            long collectionTime,
            @Nullable List<String> errors) {}

    private HostInfo() {}

    static Report collect() throws IOException {
        Instant now = Instant.now();
        return new Report(
                memory(), processors(), host(), disk(), now.getEpochSecond() * 1_000_000_000L + now.getNano(), null);
    }

    private static Map<String, Object> memory() {
        // Remove the "Mem" prefix and all underscores, so that the keys match Consul's field names except for case. For
        // example, MemTotal becomes Total, and Committed_AS becomes CommittedAS.
        Map<String, String> info = parsePairs(read("meminfo").replaceAll("(?m)^Mem|_", ""));
        var memory = new LinkedHashMap<String, Object>();
        for (String name : MEMORY_FIELDS.split(" ")) {
            memory.put(name, bytes(info, name));
        }
        long total = bytes(info, "total");
        long cached = bytes(info, "cached") + bytes(info, "sreclaimable");
        long unused = bytes(info, "free") + bytes(info, "buffers") + cached;
        memory.put("used", Math.max(0, total - unused));
        memory.put("usedPercent", percent(Math.max(0, total - unused), total));
        memory.put("cached", cached);
        memory.put("shared", bytes(info, "Shmem"));
        return memory;
    }

    private static List<Map<String, Object>> processors() {
        var all = new ArrayList<Map<String, Object>>();
        for (String block : read("cpuinfo").split("\n\n", -1)) {
            Map<String, String> info = parsePairs(block);
            if (!info.containsKey("processor")) {
                continue;
            }
            var cpu = new LinkedHashMap<String, Object>();
            CPU_STRING_FIELDS.forEach((name, kernelKey) -> cpu.put(name, info.getOrDefault(kernelKey, "")));
            cpu.put("cpu", number(info.get("processor")));
            cpu.put("stepping", number(info.get("stepping")));
            cpu.put("cores", 1);
            cpu.put("mhz", decimal(info.get("cpu MHz")));
            cpu.put("cacheSize", number(info.get("cache size")));
            cpu.put("flags", List.of(info.getOrDefault("flags", "").split(" ")));
            all.add(cpu);
        }
        return all;
    }

    private static Map<String, Object> host() throws IOException {
        Map<String, String> release = parsePairs(read("/etc/os-release").replace('=', ':'));
        String distribution = unquoted(release.getOrDefault("ID", ""));
        long uptime = (long) decimal(read("uptime").split(" ", 2)[0]);
        var host = new LinkedHashMap<String, Object>();
        host.put("hostname", HostEnvironment.hostName());
        host.put("uptime", uptime);
        host.put("bootTime", Instant.now().getEpochSecond() - uptime);
        host.put("procs", processes());
        host.put("os", "linux");
        host.put("platform", distribution);
        host.put("platformFamily", distribution);
        host.put("platformVersion", unquoted(release.getOrDefault("VERSION_ID", "")));
        host.put("kernelVersion", System.getProperty("os.version", ""));
        host.put(
                "kernelArch",
                System.getProperty("os.arch", "").equals("amd64") ? "x86_64" : System.getProperty("os.arch", ""));
        host.put("virtualizationSystem", "");
        host.put("virtualizationRole", "");
        host.put("hostId", hostId(Path.of("/")));
        return host;
    }

    /**
     * Returns the same host ID as Consul. The first choice is the firmware's UUID, but only root can read it. The
     * second choice is the machine ID. The boot ID is the last resort, because it changes with every boot.
     */
    static String hostId(Path root) {
        return Stream.of("sys/class/dmi/id/product_uuid", "etc/machine-id", "proc/sys/kernel/random/boot_id")
                .flatMap(file -> TextFiles.lines(root.resolve(file)).stream())
                .map(line -> line.strip().replace("-", "").toLowerCase(Locale.ROOT))
                .filter(digits -> digits.matches("[0-9a-f]{32}"))
                .findFirst()
                .map(digits -> digits.replaceFirst("(.{8})(.{4})(.{4})(.{4})", "$1-$2-$3-$4-"))
                .orElse("");
    }

    private static long processes() throws IOException {
        try (var entries = Files.list(PROC)) {
            return entries.filter(entry ->
                            Character.isDigit(entry.getFileName().toString().charAt(0)))
                    .count();
        }
    }

    private static Map<String, Object> disk() {
        var disk = new LinkedHashMap<String, Object>();
        disk.put("path", "/");
        var root = new File("/");
        long total = root.getTotalSpace();
        long used = total - root.getFreeSpace();
        disk.put("fstype", rootFileSystemType());
        disk.put("total", total);
        disk.put("free", root.getUsableSpace());
        disk.put("used", used);
        disk.put("usedPercent", percent(used, used + root.getUsableSpace()));
        disk.put("inodesTotal", 0);
        disk.put("inodesUsed", 0);
        disk.put("inodesFree", 0);
        disk.put("inodesUsedPercent", 0.0);
        return disk;
    }

    /** The type is unknown in a chroot whose root directory is not a mount point. */
    private static String rootFileSystemType() {
        try {
            return Files.getFileStore(Path.of("/")).type();
        } catch (IOException e) {
            return "";
        }
    }

    private static double percent(long part, long whole) {
        return whole == 0 ? 0 : part * 100.0 / whole;
    }

    /**
     * Returns a {@code /proc/meminfo} value. A size in kB is converted to bytes, and a page count is returned
     * unchanged.
     */
    private static long bytes(Map<String, String> info, String name) {
        String text = info.getOrDefault(name, "");
        return number(text) * (text.endsWith("kB") ? 1024 : 1);
    }

    /** Parses the leading digits of a string. Returns 0 if there are none. */
    private static long number(@Nullable String text) {
        String digits = text == null ? "" : text.replaceFirst("[^0-9].*", "");
        return digits.isEmpty() ? 0 : Long.parseLong(digits);
    }

    private static double decimal(@Nullable String text) {
        try {
            return text == null ? 0 : Double.parseDouble(text.strip());
        } catch (NumberFormatException e) {
            return 0;
        }
    }

    private static String unquoted(String text) {
        return text.replace("\"", "");
    }

    /** Parses {@code key: value} lines into a case-insensitive map. */
    private static Map<String, String> parsePairs(String text) {
        var pairs = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
        for (String line : text.split("\n", -1)) {
            int colon = line.indexOf(':');
            if (colon > 0) {
                pairs.put(
                        line.substring(0, colon).strip(),
                        line.substring(colon + 1).strip());
            }
        }
        return pairs;
    }

    private static String read(String file) {
        return String.join("\n", TextFiles.lines(PROC.resolve(file)));
    }
}
