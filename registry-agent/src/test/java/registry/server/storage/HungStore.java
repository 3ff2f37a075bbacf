package registry.server.storage;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** A real store whose writes block until {@link #resume} is called. */
public final class HungStore extends NodeStore {
    private final CompletableFuture<Void> resumed = new CompletableFuture<>();

    private HungStore(DataDirectory directory) throws IOException {
        super(directory);
    }

    public static HungStore open(Path dataDir) throws IOException {
        RocksDB.loadLibrary();
        return new HungStore(DataDirectory.open(dataDir));
    }

    public void resume() {
        resumed.complete(null);
    }

    @Override
    void commit(WriteBatch batch, boolean sync) throws RocksDBException {
        resumed.join();
        super.commit(batch, sync);
    }
}
