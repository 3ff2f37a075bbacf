package registry.it;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An allocator of free TCP ports on 127.0.0.1. Each port is returned at most once per JVM.
 *
 * <p>The default range is below the kernel's ephemeral range, so an outgoing connection cannot take a port before its
 * listener starts. To avoid collisions between concurrent test JVMs, ports are reserved in blocks. A JVM reserves a
 * block by listening on the block's first port until the JVM exits. This class is thread-safe.
 */
public final class Ports {
    private static final int FIRST_PORT = 20_000;
    private static final int LAST_PORT = 31_999;
    private static final int BLOCK_SIZE = 100;

    private static final List<Block> BLOCKS = new ArrayList<>();

    private Ports() {}

    /** Returns {@code count} free ports. */
    public static int[] free(int count) {
        return freeBetween(FIRST_PORT, LAST_PORT, count);
    }

    /**
     * Returns {@code count} free ports between {@code first} and {@code last}, inclusive.
     *
     * @throws IllegalStateException if all blocks of ports in the range are already reserved
     */
    public static synchronized int[] freeBetween(int first, int last, int count) {
        var ports = new int[count];
        for (int found = 0; found < count; found++) {
            ports[found] = next(first, last);
        }
        return ports;
    }

    private static int next(int first, int last) {
        for (Block block : BLOCKS) {
            while (block.isWithin(first, last) && block.used < BLOCK_SIZE) {
                int port = block.first() + block.used++;
                ServerSocket free = tryBind(port);
                if (free != null) {
                    close(free);
                    return port;
                }
            }
        }
        BLOCKS.add(claim(first, last));
        return next(first, last);
    }

    private static Block claim(int first, int last) {
        for (int start = first; start + BLOCK_SIZE - 1 <= last; start += BLOCK_SIZE) {
            ServerSocket guard = tryBind(start);
            if (guard != null) {
                return new Block(guard);
            }
        }
        throw new IllegalStateException("all ports from " + first + " to " + last + " are taken");
    }

    /** Returns a listener on {@code port}, or null if the port is in use. */
    private static @Nullable ServerSocket tryBind(int port) {
        try {
            return new ServerSocket(port, 1, InetAddress.getLoopbackAddress());
        } catch (IOException taken) {
            return null;
        }
    }

    private static void close(ServerSocket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static final class Block {
        private final ServerSocket guard;
        private int used = 1;

        Block(ServerSocket guard) {
            this.guard = guard;
        }

        int first() {
            return guard.getLocalPort();
        }

        boolean isWithin(int first, int last) {
            return first() >= first && first() + BLOCK_SIZE - 1 <= last;
        }
    }
}
