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
 * Atomic, durable replacement of the files that the controller writes. By default, a file is readable only by its owner
 * and group.
 */
public final class AtomicFile {
    private static final FileAttribute<?> DEFAULT_PERMISSIONS =
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-r-----"));

    private AtomicFile() {}

    /** Replaces the file atomically and fsyncs it. Does nothing if the content is unchanged. */
    public static void write(Path target, byte[] content) throws IOException {
        write(target, content, DEFAULT_PERMISSIONS);
    }

    private static void write(Path target, byte[] content, FileAttribute<?> permissions) throws IOException {
        try {
            if (!Files.exists(target) || !Arrays.equals(Files.readAllBytes(target), content)) {
                DurableFiles.replace(target, content, permissions);
            }
        } catch (IOException e) {
            throw new IOException("failed to write %s: %s".formatted(target, DurableFiles.reason(e)), e);
        }
    }

    /**
     * Replaces a file that HAProxy reads, possibly as a different user. The file is not rewritten if its content is
     * unchanged. If {@code reference} exists, its permissions are copied to the target. Its owner and group are copied
     * too, if this process is allowed to set them.
     *
     * @param reference the file whose permissions, owner and group are copied
     */
    public static void write(Path target, byte[] content, Path reference) throws IOException {
        if (!Files.exists(reference)) {
            write(target, content);
            return;
        }
        PosixFileAttributes expected = Files.readAttributes(reference, PosixFileAttributes.class);
        write(target, content, PosixFilePermissions.asFileAttribute(expected.permissions()));
        var view = Files.getFileAttributeView(target, PosixFileAttributeView.class);
        PosixFileAttributes actual = view.readAttributes();
        if (actual.permissions().equals(expected.permissions())
                && actual.group().equals(expected.group())
                && actual.owner().equals(expected.owner())) {
            return;
        }
        view.setPermissions(expected.permissions());
        try {
            view.setGroup(expected.group());
            view.setOwner(expected.owner());
        } catch (FileSystemException e) {
            // Only root can change the owner of a file, so this is best effort.
        }
    }

    public static void write(Path target, String text, Path reference) throws IOException {
        write(target, text.getBytes(StandardCharsets.UTF_8), reference);
    }
}
