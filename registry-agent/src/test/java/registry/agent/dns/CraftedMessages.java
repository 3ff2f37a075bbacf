package registry.agent.dns;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Header;
import org.xbill.DNS.Type;

/** DNS messages that are expensive to decode, and the limit on what a message may cost. */
final class CraftedMessages {
    private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    private static final int POINTER = 0xC000;
    private static final int RECORD_HEADER_BYTES = 11;

    /** The first runs of a task also allocate memory to load classes and to fill caches. */
    private static final int MAX_RUNS = 5;

    private CraftedMessages() {}

    /** Returns the record types that dnsjava has a name for, which include all that it decodes. */
    static int[] knownTypes() {
        return IntStream.range(0, 1 << 16)
                .filter(type -> !Type.string(type).startsWith("TYPE"))
                .toArray();
    }

    /** Returns named copies of a message, each with a further record of at most 8,000 bytes. */
    static Map<String, byte[]> withCostlyRecord(byte[] message, int section, int type) {
        // The fields before the names of a HIP record, and before the bitmap of an NSEC3 record.
        byte[] hip = {1, 1, 0, 1, 0, 0};
        byte[] nsec3 = Arrays.copyOf(new byte[] {1, 0, 0, 0, 0, 20}, 26);
        int chainOffset = message.length + RECORD_HEADER_BYTES + hip.length;
        var messages = new LinkedHashMap<String, byte[]>();
        messages.put("pointers", repeat(hip, 3900, i -> pointer(i == 0 ? Header.LENGTH : chainOffset + 2 * i - 2)));
        messages.put("nsec", repeat(new byte[1], 230, CraftedMessages::fullBitmapWindow));
        messages.put("nsec3", repeat(nsec3, 230, CraftedMessages::fullBitmapWindow));
        messages.put("ones", repeat(new byte[0], 7800, _ -> new byte[] {-1}));
        messages.put("zeros", new byte[7800]);
        messages.replaceAll((_, data) -> withRecord(message, section, type, data));
        return messages;
    }

    /** Appends a record for the root name. The later sections must be empty. */
    static byte[] withRecord(byte[] message, int section, int type, byte[] data) {
        var out = ByteBuffer.allocate(message.length + RECORD_HEADER_BYTES + data.length);
        out.put(message).put((byte) 0).putShort((short) type).putShort((short) DClass.IN);
        out.putInt(0).putShort((short) data.length).put(data);
        int countOffset = 4 + 2 * section;
        return out.putShort(countOffset, (short) (out.getShort(countOffset) + 1))
                .array();
    }

    private static byte[] repeat(byte[] prefix, int count, IntFunction<byte[]> element) {
        var data = ByteBuffer.allocate(prefix.length + count * element.apply(0).length)
                .put(prefix);
        IntStream.range(0, count).mapToObj(element).forEach(data::put);
        return data.array();
    }

    private static byte[] pointer(int offset) {
        return ByteBuffer.allocate(2).putShort((short) (POINTER | offset)).array();
    }

    private static byte[] fullBitmapWindow(int number) {
        byte[] window = new byte[34];
        Arrays.fill(window, (byte) -1);
        window[0] = (byte) number;
        window[1] = 32;
        return window;
    }

    /** Asserts that a task allocates at most 256 KiB, plus 64 bytes per byte of the message. */
    static void assertBoundedAllocation(String description, byte[] message, Runnable task) {
        long maxBytes = (256 << 10) + 64L * message.length;
        long allocated = 0;
        for (int run = 0; run < MAX_RUNS; run++) {
            long before = THREADS.getCurrentThreadAllocatedBytes();
            if (before < 0) {
                throw new IllegalStateException("this thread has no allocation counter");
            }
            task.run();
            allocated = THREADS.getCurrentThreadAllocatedBytes() - before;
            if (allocated <= maxBytes) {
                return;
            }
        }
        // AssertJ is not on the class path of the fuzz targets.
        throw new AssertionError("%s of %d bytes allocated %d bytes, expected at most %d"
                .formatted(description, message.length, allocated, maxBytes));
    }
}
