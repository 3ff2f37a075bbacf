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

/** The files that the companion replaces; others than its user and group can't read them. */
public final class AtomicFile {
    private static final FileAttribute<?> RIGHTS =
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-r-----"));

    private AtomicFile() {}

    /** Replaces the file unless it has that content already. */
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
                    "can't write %s: %s".formatted(target, DurableFiles.reason(e)), e);
        }
    }

    /**
     * The same for a file that HAProxy reads, maybe as another user.
     *
     * @param like if this file exists, the new one gets its owner, group and rights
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
            // Only root may give a file away.
        }
    }

    public static void write(Path target, String text, Path like) throws IOException {
        write(target, text.getBytes(StandardCharsets.UTF_8), like);
    }
}
