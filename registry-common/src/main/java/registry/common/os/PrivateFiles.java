package registry.common.os;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Set;

/**
 * Creates files and directories that only their owner can access. Use this class for files that contain tokens or keys.
 */
public final class PrivateFiles {
    public static final FileAttribute<?> OWNER_ONLY =
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"));

    private PrivateFiles() {}

    /**
     * Creates a file, replacing any existing one. An existing symbolic link is removed rather than followed, so that
     * another user cannot redirect the content.
     */
    public static OutputStream create(Path file) throws IOException {
        Files.deleteIfExists(file);
        return Channels.newOutputStream(Files.newByteChannel(
                file, Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE), OWNER_ONLY));
    }

    /**
     * Creates a directory durably if it does not exist, and makes it accessible only to its owner. If the directory
     * belongs to another user but is writable, its permissions are left unchanged.
     */
    public static void createDirectory(Path dir) throws IOException {
        DurableFiles.createDurably(dir);
        try {
            Files.setPosixFilePermissions(dir, PosixFilePermissions.fromString("rwx------"));
        } catch (FileSystemException e) {
            if (!Files.isWritable(dir)) {
                throw e;
            }
        }
    }
}
