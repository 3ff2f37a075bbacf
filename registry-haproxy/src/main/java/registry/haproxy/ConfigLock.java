package registry.haproxy;

import java.io.Closeable;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Objects;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;

/**
 * The lock that allows only one controller to write a {@code haproxy.cfg}. It is held on a file next to it, because
 * each write replaces {@code haproxy.cfg} itself.
 */
final class ConfigLock {
    private static final Logger log = LoggerFactory.getLogger(ConfigLock.class);

    private ConfigLock() {}

    /**
     * Takes the lock, which lasts until the result is closed or the process exits. A read-only or full file system does
     * not prevent the start, because the controller can still change servers through the runtime API.
     *
     * @throws IOException if another controller has the lock
     */
    static Closeable acquire(Path config) throws IOException {
        Path file = Path.of(config + ".lock");
        try {
            DurableFiles.createDurably(Objects.requireNonNull(file.getParent()));
            // A shared lock needs no write permission, and conflicts with that of any controller that has it.
            boolean isShared = Files.exists(file) && !Files.isWritable(file);
            FileChannel channel = isShared
                    ? FileChannel.open(file)
                    : FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            if (tryLock(channel, isShared)) {
                return channel;
            }
            channel.close();
        } catch (IOException e) {
            log.warn("failed to lock HAProxy configuration: path={} error=\"{}\"", file, DurableFiles.reason(e));
            return () -> {};
        }
        throw new IOException(
                "another registry-haproxy is already writing " + config + "; stop it, or set another haproxy.config");
    }

    private static boolean tryLock(FileChannel channel, boolean isShared) throws IOException {
        try {
            return channel.tryLock(0, Long.MAX_VALUE, isShared) != null;
        } catch (OverlappingFileLockException e) {
            return false;
        }
    }
}
