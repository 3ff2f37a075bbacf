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

/** Changes of files that a crash or a power cut does not undo or leave half done. */
public final class DurableFiles {
    private DurableFiles() {}

    /** Makes a directory with all its parents, so that their names survive a power cut. */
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

    /** Makes the names in a directory survive a power cut. */
    public static void syncDirectory(Path dir) throws IOException {
        try (var channel = FileChannel.open(dir, StandardOpenOption.READ)) {
            channel.force(true);
        }
    }

    /**
     * Replaces a file by {@code content}, in a directory that is made if need be: after a crash at
     * any moment it has the old content or the new one. Only its owner can read it.
     */
    public static void replace(Path file, byte[] content) throws IOException {
        replace(file, content, PrivateFiles.OWNER_ONLY);
    }

    /** Replaces a file like {@link #replace(Path, byte[])}, with the given permissions. */
    public static void replace(Path file, byte[] content, FileAttribute<?> permissions)
            throws IOException {
        DiskIo.run(() -> writeAndRename(file, content, permissions));
    }

    private static void writeAndRename(Path file, byte[] content, FileAttribute<?> permissions)
            throws IOException {
        Path parent = file.toAbsolutePath().getParent();
        if (parent != null) {
            createDurably(parent);
        }
        Path fresh = file.resolveSibling(file.getFileName() + ".new");
        Files.deleteIfExists(fresh);
        try (var channel =
                FileChannel.open(
                        fresh,
                        Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                        permissions)) {
            ByteBuffer left = ByteBuffer.wrap(content);
            while (left.hasRemaining()) {
                channel.write(left);
            }
            channel.force(true);
        } catch (IOException e) {
            // A disk that is full should not keep the half, too.
            Files.deleteIfExists(fresh);
            throw e;
        }
        Files.move(fresh, file, StandardCopyOption.ATOMIC_MOVE);
        if (parent != null) {
            syncDirectory(parent);
        }
    }

    /**
     * Opens a file to read it; Java opens directories, too, whose first read fails without a name.
     */
    public static InputStream open(Path file) throws IOException {
        if (Files.isDirectory(file)) {
            throw new FileSystemException(file.toString(), null, "it is a directory");
        }
        return Files.newInputStream(file);
    }

    /** Which file could not be used, and why; of any other exception the message. */
    public static String explain(Exception cause) {
        return cause instanceof FileSystemException e && e.getFile() != null
                ? e.getFile() + ": " + reason(e)
                : reason(cause);
    }

    /** Why a file could not be used, without its name. */
    public static String reason(Exception cause) {
        return switch (cause) {
            case UncheckedIOException e -> explain(Objects.requireNonNull(e.getCause()));
            case NoSuchFileException e -> "no such file or directory";
            case AccessDeniedException e -> "permission denied";
            case FileAlreadyExistsException e -> "it exists and is no directory";
            case NotDirectoryException e -> "not a directory";
            case DirectoryNotEmptyException e -> "the directory is not empty";
            case FileSystemException e when e.getReason() != null -> e.getReason();
            default -> cause.getMessage() == null ? cause.toString() : cause.getMessage();
        };
    }

    /** Removes a directory with all that is in it, if it is there. */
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
