package registry.server.snapshot;

import java.io.IOException;
import java.io.InputStream;
import java.util.Objects;
import registry.api.ApiException;
import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.StateView;
import registry.server.state.Tx;

/** How an archive becomes the state. */
public sealed interface RestoreOp extends Op<Boolean> {
    /** The next piece of an archive; again is the same. */
    record Stage(String restore, int part, byte[] bytes) implements RestoreOp {
        public Stage {
            Objects.requireNonNull(bytes, "Bytes is missing");
        }

        @Override
        public Boolean apply(Tx tx) {
            RestoreChunk last = RestoreTable.last(tx);
            if (last != null && !last.restore().equals(restore)) {
                if (RestoreTable.abandoned(tx, tx.time()) == null) {
                    throw ApiException.rejected("another restore is under way, try again later");
                }
                RestoreTable.drop(tx, last.restore());
                last = null;
            }
            int next = last == null ? 0 : last.part() + 1;
            if (part > next) {
                throw ApiException.rejected(
                        "failed to restore: another one has begun, or it took too long: part "
                                + next
                                + " is gone");
            }
            if (part == next) {
                tx.put(RestoreTable.PARTS, new RestoreChunk(restore, part, bytes, tx.time()));
            }
            return true;
        }
    }

    /** The archive of so many pieces takes the place of the state. */
    record Commit(String restore, int parts) implements RestoreOp {
        @Override
        public int featureLevelIn(StateView state) {
            if (state.table(RestoreTable.PARTS).below(restore + "/").size() != parts) {
                // The state machine rejects the command, or returns the result of an earlier
                // attempt.
                return FeatureLevels.BASE;
            }
            try {
                return SnapshotArchive.featureLevel(RestoreTable.archive(state, restore));
            } catch (IOException e) {
                // A damaged archive must not raise the level.
                throw ApiException.rejected(String.valueOf(e.getMessage()));
            }
        }

        @Override
        public Boolean apply(Tx tx) {
            int come = tx.table(RestoreTable.PARTS).below(restore + "/").size();
            if (come != parts) {
                throw ApiException.rejected(
                        "failed to restore: another one has begun, or it took too long: %d of %d parts are there",
                        come, parts);
            }
            InputStream archive = RestoreTable.archive(tx, restore);
            RestoreTable.drop(tx, restore);
            try {
                SnapshotArchive.restore(archive, tx);
            } catch (IOException e) {
                throw ApiException.rejected(String.valueOf(e.getMessage()));
            }
            return true;
        }
    }

    /** Deletes the parts; the result is whether there were any. */
    record Drop(String restore) implements RestoreOp {
        @Override
        public Boolean apply(Tx tx) {
            return RestoreTable.drop(tx, restore);
        }
    }
}
