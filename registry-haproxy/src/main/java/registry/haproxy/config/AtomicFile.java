package registry.haproxy.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import registry.common.os.DurableFiles;

/**
 * Atomic, durable replacement of the files that the controller writes. By default, a file is
 * readable only by its owner and group.
 */
public final class AtomicFile {
    private static final FileAttribute<?> RIGHTS =
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-r-----"));

    private AtomicFile() {}

    /** Replaces the file atomically and fsyncs it. Does nothing if the content is unchanged. */
    public static void write(Path target, byte[] content) throws IOException {
        write(target, content, RIGHTS);
    }

    private static void write(Path target, byte[] content, FileAttribute<?> rights)
            throws IOException {
        try {
            if (!Files.exists(target) || !Arrays.equals(Files.readAllBytes(target), content)) {
                DurableFiles.replace(target, content, rights);
            }
        } catch (IOException e) {
            throw new IOException(
                    "failed to write %s: %s".formatted(target, DurableFiles.reason(e)), e);
        }
    }

    /**
     * Replaces a file that HAProxy reads, possibly as a different user. The file is not rewritten
     * if its content is unchanged.
     *
     * @param reference if this file exists, the target gets its permissions and, where this process
     *     is allowed to set them, its owner and group
     */
    public static void write(Path target, byte[] content, Path like) throws IOException {
        if (!Files.exists(like)) {
            write(target, content);
            return;
        }
        PosixFileAttributes model = Files.readAttributes(like, PosixFileAttributes.class);
        write(target, content, PosixFilePermissions.asFileAttribute(model.permissions()));
        var view = Files.getFileAttributeView(target, PosixFileAttributeView.class);
        PosixFileAttributes present = view.readAttributes();
        if (present.permissions().equals(model.permissions())
                && present.group().equals(model.group())
                && present.owner().equals(model.owner())) {
            return;
        }
        view.setPermissions(model.permissions());
        try {
            view.setGroup(model.group());
            view.setOwner(model.owner());
        } catch (FileSystemException e) {
            // Only root can change the owner of a file, so this is best effort.
        }
    }

    public static void write(Path target, String text, Path like) throws IOException {
        write(target, text.getBytes(StandardCharsets.UTF_8), like);
    }
}
