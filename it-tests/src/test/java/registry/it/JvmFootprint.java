package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The memory that an agent on a JVM still uses after a full garbage collection. */
public record JvmFootprint(long heapKib, long directKib) {
    /** The option that the agent needs in {@code REGISTRY_JAVA_OPTS}. */
    static final String JVM_OPTION = "-XX:NativeMemoryTracking=summary";

    private static final Pattern HEAP = Pattern.compile("used (\\d+)K");
    private static final Pattern HISTOGRAM_TOTAL = Pattern.compile("\\nTotal +\\d+ +(\\d+)");
    private static final Pattern DIRECT = Pattern.compile("Other \\(reserved=(\\d+)KB");

    /** The processes in which {@code jcmd} has opened the attach socket. */
    private static final Set<Long> ATTACHED = ConcurrentHashMap.newKeySet();

    static JvmFootprint of(AgentProcess agent) throws IOException {
        jcmd(agent.pid(), "GC.run");
        return new JvmFootprint(
                find(HEAP, jcmd(agent.pid(), "GC.heap_info")),
                find(DIRECT, jcmd(agent.pid(), "VM.native_memory summary")));
    }

    boolean isWithin(JvmFootprint before, JvmFootprint growth) {
        return heapKib <= before.heapKib + growth.heapKib && directKib <= before.directKib + growth.directKib;
    }

    /** Returns the size of the live objects in any JVM. This needs no JVM option. */
    public static long liveHeapBytes(long pid) throws IOException {
        return find(HISTOGRAM_TOTAL, jcmd(pid, "GC.class_histogram"));
    }

    private static long find(Pattern pattern, String output) {
        Matcher matcher = pattern.matcher(output);
        assertThat(matcher.find()).as(output).isTrue();
        return Long.parseLong(matcher.group(1));
    }

    /** Runs a command through the JVM's attach socket, which saves starting a JVM for each. */
    private static String jcmd(long pid, String command) throws IOException {
        Path socket = Path.of("/tmp/.java_pid" + pid);
        if (ATTACHED.add(pid)) {
            String jcmd = System.getProperty("java.home") + "/bin/jcmd";
            Launcher.Result result = Launcher.run(List.of(jcmd, Long.toString(pid), "VM.uptime"), Map.of(), "");
            assertThat(result.exit()).as(result.all()).isZero();
        }
        try (var channel = SocketChannel.open(UnixDomainSocketAddress.of(socket))) {
            channel.write(ByteBuffer.wrap(("1\0jcmd\0" + command + "\0\0\0").getBytes(UTF_8)));
            return new String(Channels.newInputStream(channel).readAllBytes(), UTF_8);
        }
    }
}
