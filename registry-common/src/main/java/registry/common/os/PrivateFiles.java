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

/** Files and directories that only their owner can use, since they hold tokens or keys. */
public final class PrivateFiles {
    public static final FileAttribute<?> OWNER_ONLY =
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"));

    private PrivateFiles() {}

    /**
     * Makes a file, in the place of one that has its name. A link is removed, not followed, so
     * nobody can prepare where the content goes.
     */
    public static OutputStream create(Path file) throws IOException {
        Files.deleteIfExists(file);
        return Channels.newOutputStream(
                Files.newByteChannel(
                        file,
                        Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                        OWNER_ONLY));
    }

    /**
     * Makes a directory that survives a power cut, or closes one that others can enter. One that
     * belongs to somebody else stays as it is.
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
