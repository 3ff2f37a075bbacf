package registry.server.raft;

import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.option.CopyOptions;
import com.alipay.sofa.jraft.option.SnapshotCopierOptions;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotCopier;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.remote.RemoteFileCopier;
import com.alipay.sofa.jraft.storage.snapshot.remote.Session;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.apache.commons.io.FileUtils;
import org.apache.commons.io.function.IOFunction;
import org.jspecify.annotations.Nullable;

/**
 * A download of a peer's snapshot. The download runs on a dedicated thread, and the file is synced and verified before
 * it is installed.
 */
final class SnapshotDownloader extends SnapshotCopier {
    private final String uri;
    private final SnapshotCopierOptions options;
    private final Path file;
    private final IOFunction<Path, SnapshotReader> installer;
    private final Thread thread =
            Thread.ofPlatform().daemon().name("raft-fetch").unstarted(this::download);

    private volatile @Nullable SnapshotReader reader;

    SnapshotDownloader(
            String uri, SnapshotCopierOptions options, Path file, IOFunction<Path, SnapshotReader> installer) {
        // JRaft requires a port after the Raft ID.
        this.uri = uri.replaceFirst("/([0-9]+)$", ":" + JraftNode.NO_PORT + "/$1");
        this.options = options;
        this.file = file;
        this.installer = installer;
    }

    static String uri(String raftId, long readerId) {
        return "remote://" + raftId + "/" + readerId;
    }

    @Override
    public void start() {
        try {
            thread.start();
        } catch (OutOfMemoryError noThread) {
            setError(RaftError.EINTERNAL, "failed to download snapshot: %s", noThread);
        }
    }

    private void download() {
        var copier = new RemoteFileCopier();
        try {
            if (!copier.init(uri, null, options)) {
                throw new IOException("failed to connect to the server that provides the snapshot: " + uri);
            }
            try (Session copy = copier.startCopyToFile("snapshot", file.toString(), new CopyOptions())) {
                copy.join();
                if (!copy.status().isOk()) {
                    throw new IOException(copy.status().getErrorMsg());
                }
            }
            try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
                channel.force(true);
            }
            reader = installer.apply(file);
        } catch (IOException | InterruptedException | RuntimeException e) {
            // The partial file may have filled the disk.
            FileUtils.deleteQuietly(file.toFile());
            setError(RaftError.EINTERNAL, "failed to download snapshot: %s", e);
        }
    }

    @Override
    public void cancel() {
        setError(RaftError.ECANCELED, "cancelled");
        thread.interrupt();
    }

    @Override
    public void join() throws InterruptedException {
        thread.join();
    }

    @Override
    public @Nullable SnapshotReader getReader() {
        return reader;
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}
