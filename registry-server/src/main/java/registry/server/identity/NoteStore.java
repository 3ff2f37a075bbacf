package registry.server.identity;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import registry.common.identity.ClusterNotes;
import registry.common.os.BackgroundWriter;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.common.task.Clock;
import registry.server.raft.RaftStorage;

/**
 * The holder of a server's {@link ClusterNotes} and of the file that marks a suspension. The notes are written in the
 * background, so that a leader with a stalled disk can still transfer leadership.
 */
final class NoteStore implements AutoCloseable {
    private record Saved(ClusterNotes notes, boolean hasPeers) {}

    /** A change that rewrites the stored notes. */
    interface StorageChange {
        void run() throws IOException;
    }

    private final RaftStorage storage;
    private final Path suspensionFile;
    private final BackgroundWriter writer = new BackgroundWriter("cluster-notes", Clock.SYSTEM, this::write);
    private volatile Saved current;

    /** Whether a write was requested. The first one refreshes the backup for a damaged database. */
    private boolean hasSaved;

    NoteStore(RaftStorage storage, Path dataDir) {
        this.storage = storage;
        this.suspensionFile = dataDir.resolve(ClusterRules.SUSPENSION_FILE);
        this.current = new Saved(storage.notes(), storage.hasPeers());
    }

    ClusterNotes notes() {
        return current.notes();
    }

    boolean isOverridden() {
        return !notes().claims().isEmpty() && Files.notExists(suspensionFile);
    }

    /** Replaces the notes. Blocks on the disk only if a suspension begins or ends. */
    void set(ClusterNotes notes) throws IOException {
        if (notes.claims().isEmpty() && !notes().claims().isEmpty()) {
            Files.deleteIfExists(suspensionFile);
        } else if (!notes.claims().isEmpty() && notes().claims().isEmpty()) {
            PrivateFiles.createDirectory(Objects.requireNonNull(suspensionFile.getParent()));
            DurableFiles.replace(
                    suspensionFile,
                    "Delete this file to let this server vote although its cluster was recovered with peers.json.\n"
                            .getBytes(UTF_8));
        }
        update(new Saved(notes, current.hasPeers()));
    }

    /** Records whether Raft has other peers. */
    void setHasPeers(boolean hasPeers) {
        update(new Saved(notes(), hasPeers));
    }

    private void update(Saved next) {
        if (!hasSaved || !next.equals(current)) {
            hasSaved = true;
            current = next;
            writer.request();
        }
    }

    /** Runs a change while no background write is in progress, and then reads the notes again. */
    synchronized void reloadAfter(StorageChange change) throws IOException {
        change.run();
        Files.deleteIfExists(suspensionFile);
        current = new Saved(storage.notes(), current.hasPeers());
    }

    private synchronized void write() {
        Saved next = current;
        storage.saveNotes(next.notes(), next.hasPeers());
    }

    @Override
    public void close() {
        writer.close();
    }
}
