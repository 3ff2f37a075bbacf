package registry.common.os;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.util.Comparator;
import java.util.Objects;
import java.util.Set;

/**
 * File utilities that create directories and atomically replace files. They use fsync so that the changes survive a
 * crash or a power failure. The class also has helpers that open files, delete directory trees and format I/O errors.
 */
public final class DurableFiles {
    private DurableFiles() {}

    /** Creates a directory and its missing parents, and fsyncs each new directory entry. */
    public static void createDurably(Path dir) throws IOException {
        if (Files.isDirectory(dir)) {
            return;
        }
        Path parent = dir.toAbsolutePath().getParent();
        if (parent != null) {
            createDurably(parent);
        }
        Files.createDirectories(dir);
        if (parent != null) {
            syncDirectory(parent);
        }
    }

    private static void fsync(FileChannel channel) throws IOException {
        try {
            channel.force(true);
        } catch (OutOfMemoryError noThread) {
            // On a virtual thread, the JDK may need a spare carrier for this call.
            throw new ThreadLimitException();
        }
    }

    /** Fsyncs a directory, which makes its entries durable. */
    public static void syncDirectory(Path dir) throws IOException {
        try (var channel = FileChannel.open(dir, StandardOpenOption.READ)) {
            fsync(channel);
        }
    }

    /**
     * Atomically replaces a file and creates its directory if necessary. After a crash, the file has either the old or
     * the new content. Only the owner can read the file.
     */
    public static void replace(Path file, byte[] content) throws IOException {
        replace(file, content, PrivateFiles.OWNER_ONLY);
    }

    /** Replaces a file like {@link #replace(Path, byte[])}, with the given permissions. */
    public static void replace(Path file, byte[] content, FileAttribute<?> permissions) throws IOException {
        DiskIo.run(() -> writeAndRename(file, content, permissions, _ -> {}));
    }

    /** A change to a new file, such as that of its owner. */
    public interface Preparation {
        void apply(Path file) throws IOException;
    }

    /** Replaces a file like {@link #replace(Path, byte[])}, and prepares the new file before readers can see it. */
    public static void replaceAfter(Path file, byte[] content, Preparation preparation) throws IOException {
        DiskIo.run(() -> writeAndRename(file, content, PrivateFiles.OWNER_ONLY, preparation));
    }

    private static void writeAndRename(Path file, byte[] content, FileAttribute<?> permissions, Preparation preparation)
            throws IOException {
        Path parent = file.toAbsolutePath().getParent();
        if (parent != null) {
            createDurably(parent);
        }
        Path temporary = file.resolveSibling(file.getFileName() + ".new");
        Files.deleteIfExists(temporary);
        try (var channel = FileChannel.open(
                temporary, Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE), permissions)) {
            ByteBuffer buffer = ByteBuffer.wrap(content);
            while (buffer.hasRemaining()) {
                channel.write(buffer);
            }
            preparation.apply(temporary);
            fsync(channel);
        } catch (IOException e) {
            // Do not leave a partial file on a full disk.
            Files.deleteIfExists(temporary);
            throw e;
        }
        Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        if (parent != null) {
            syncDirectory(parent);
        }
    }

    /**
     * Fsyncs a finished file and renames it within its directory. After a crash, the target has either its old or the
     * new content.
     */
    public static void rename(Path source, Path target) throws IOException {
        try (var channel = FileChannel.open(source, StandardOpenOption.WRITE)) {
            fsync(channel);
        }
        Files.move(source, target, StandardCopyOption.ATOMIC_MOVE);
        syncDirectory(Objects.requireNonNull(target.toAbsolutePath().getParent()));
    }

    /**
     * Opens a file for reading. A directory is rejected here, because the JDK would fail on the first read with a
     * message that lacks the path.
     */
    public static InputStream open(Path file) throws IOException {
        if (Files.isDirectory(file)) {
            throw new FileSystemException(file.toString(), null, "is a directory");
        }
        return Files.newInputStream(file);
    }

    /**
     * Returns an error message for an exception. If the exception refers to a file, the message has the form
     * {@code path: reason}. Otherwise it contains only the reason.
     */
    public static String explain(Exception cause) {
        return cause instanceof FileSystemException e && e.getFile() != null
                ? e.getFile() + ": " + reason(e)
                : reason(cause);
    }

    /**
     * Returns the reason for a failure, such as "permission denied". The reason normally omits the file name. For an
     * {@code UncheckedIOException}, however, this method returns the result of {@link #explain} for the cause, which
     * may include the file name.
     */
    public static String reason(Exception cause) {
        return switch (cause) {
            case UncheckedIOException e -> explain(Objects.requireNonNull(e.getCause()));
            case NoSuchFileException e -> "no such file or directory";
            case AccessDeniedException e -> "permission denied";
            case FileAlreadyExistsException e -> "exists and is not a directory";
            case NotDirectoryException e -> "not a directory";
            case DirectoryNotEmptyException e -> "the directory is not empty";
            case FileSystemException e when e.getReason() != null -> e.getReason();
            default -> cause.getMessage() == null ? cause.toString() : cause.getMessage();
        };
    }

    /** Deletes a directory recursively. Does nothing if it does not exist. */
    public static void deleteTree(Path root) throws IOException {
        if (!Files.exists(root)) {
            return;
        }
        try (var files = Files.walk(root)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(file);
            }
        }
    }
}
