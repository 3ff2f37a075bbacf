package registry.haproxy;

import static java.nio.file.attribute.PosixFilePermission.GROUP_WRITE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_WRITE;

import java.io.Closeable;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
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
     * @throws IOException if another controller has the lock, or this user may not open its file
     */
    static Closeable acquire(Path config) throws IOException {
        Path file = Path.of(config + ".lock");
        try {
            create(file);
            // A shared lock needs no write permission, and conflicts with that of any controller that has it.
            boolean isShared = !Files.isWritable(file);
            FileChannel channel = isShared ? FileChannel.open(file) : FileChannel.open(file, StandardOpenOption.WRITE);
            if (tryLock(channel, isShared)) {
                return channel;
            }
            channel.close();
        } catch (IOException e) {
            if (e instanceof AccessDeniedException && Files.exists(file)) {
                throw new IOException(
                        file + " belongs to another user's registry-haproxy; stop that process, and delete the file",
                        e);
            }
            log.warn("failed to lock HAProxy configuration: path={} error=\"{}\"", file, DurableFiles.reason(e));
            return () -> {};
        }
        throw new IOException(
                "another registry-haproxy is already writing " + config + "; stop it, or set another haproxy.config");
    }

    /**
     * Creates the file if it is missing. Any user who can open it can block the controller's start, so it is open only
     * to the users who can write to its directory, and thus replace {@code haproxy.cfg}.
     */
    private static void create(Path file) throws IOException {
        Path parent = Objects.requireNonNull(file.getParent());
        DurableFiles.createDurably(parent);
        try {
            Files.createFile(file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        } catch (FileAlreadyExistsException e) {
            return;
        }
        PosixFileAttributes directory = Files.readAttributes(parent, PosixFileAttributes.class);
        var view = Files.getFileAttributeView(file, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS);
        try {
            if (directory.permissions().contains(OTHERS_WRITE)) {
                view.setPermissions(PosixFilePermissions.fromString("rw-rw-rw-"));
            } else if (directory.permissions().contains(GROUP_WRITE)) {
                view.setGroup(directory.group());
                view.setPermissions(PosixFilePermissions.fromString("rw-rw----"));
            }
            view.setOwner(directory.owner());
        } catch (FileSystemException e) {
            // Only root can give a file away, and root can open the file of any other user.
        }
    }

    private static boolean tryLock(FileChannel channel, boolean isShared) throws IOException {
        try {
            return channel.tryLock(0, Long.MAX_VALUE, isShared) != null;
        } catch (OverlappingFileLockException e) {
            return false;
        }
    }
}
