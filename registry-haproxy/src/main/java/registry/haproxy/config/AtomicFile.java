package registry.haproxy.config;

import static java.nio.file.attribute.PosixFilePermission.OTHERS_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_READ;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_WRITE;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Set;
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
        try {
            if (!hasContent(target, content)) {
                DurableFiles.replace(target, content, DEFAULT_PERMISSIONS);
            }
        } catch (IOException e) {
            throw failure(target, e);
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
        write(target, content, reference, false);
    }

    public static void write(Path target, String text, Path reference) throws IOException {
        write(target, text.getBytes(StandardCharsets.UTF_8), reference);
    }

    /**
     * Replaces a file like {@link #write(Path, byte[], Path)}.
     *
     * @param isPrivate whether other users get no permissions, even if they have some for {@code reference}
     */
    public static void write(Path target, byte[] content, Path reference, boolean isPrivate) throws IOException {
        if (!Files.exists(reference)) {
            write(target, content);
            return;
        }
        try {
            PosixFileAttributes expected = Files.readAttributes(reference, PosixFileAttributes.class);
            if (hasContent(target, content)) {
                setAttributes(target, expected, isPrivate);
            } else {
                // HAProxy can reload at any time, so the file has its owner and group before it gets its name.
                DurableFiles.replaceAfter(target, content, file -> setAttributes(file, expected, isPrivate));
            }
        } catch (IOException e) {
            throw failure(target, e);
        }
    }

    /** Removes the permissions of other users from a file, if it exists. */
    public static void closeToOthers(Path file) throws IOException {
        if (Files.exists(file)) {
            setAttributes(file, Files.readAttributes(file, PosixFileAttributes.class), true);
        }
    }

    /** Returns whether a file exists and has this content. */
    public static boolean hasContent(Path file, byte[] content) throws IOException {
        return Files.exists(file) && Arrays.equals(Files.readAllBytes(file), content);
    }

    private static void setAttributes(Path file, PosixFileAttributes expected, boolean isPrivate) throws IOException {
        var view = Files.getFileAttributeView(file, PosixFileAttributeView.class);
        PosixFileAttributes actual = view.readAttributes();
        if (!actual.group().equals(expected.group()) || !actual.owner().equals(expected.owner())) {
            try {
                view.setGroup(expected.group());
                view.setOwner(expected.owner());
            } catch (FileSystemException e) {
                // Only root can change the owner of a file, so this is best effort.
            }
        }
        Set<PosixFilePermission> permissions = new HashSet<>(expected.permissions());
        if (isPrivate) {
            permissions.removeAll(Set.of(OTHERS_READ, OTHERS_WRITE, OTHERS_EXECUTE));
        }
        if (!actual.permissions().equals(permissions)) {
            view.setPermissions(permissions);
        }
    }

    private static IOException failure(Path target, IOException cause) {
        return new IOException("failed to write %s: %s".formatted(target, DurableFiles.reason(cause)), cause);
    }
}
