package registry.server.snapshot;

import java.io.IOException;
import java.io.InputStream;
import java.util.Objects;
import registry.api.ApiException;
import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.StateView;
import registry.server.state.Tx;

/** A command that is one step of a snapshot restore; see {@link RestoreTable}. */
public sealed interface RestoreOp extends Op<Boolean> {
    /** A command that stages the next chunk of an archive. Idempotent. */
    record Stage(String restore, int part, byte[] bytes) implements RestoreOp {
        public Stage {
            Objects.requireNonNull(bytes, "Bytes is missing");
        }

        @Override
        public Boolean apply(Tx tx) {
            RestoreChunk last = RestoreTable.last(tx);
            if (last != null && !last.restore().equals(restore)) {
                if (RestoreTable.abandoned(tx, tx.time()) == null) {
                    throw ApiException.rejected("another restore is in progress, try again later");
                }
                RestoreTable.drop(tx, last.restore());
                last = null;
            }
            int next = last == null ? 0 : last.part() + 1;
            if (part > next) {
                throw ApiException.rejected("failed to restore snapshot: part "
                        + next
                        + " is missing because the upload timed out or another restore started; try again");
            }
            if (part == next) {
                tx.put(RestoreTable.PARTS, new RestoreChunk(restore, part, bytes, tx.time()));
            }
            return true;
        }
    }

    /**
     * A command that replaces the state with the contents of an uploaded snapshot archive. The archive must already be
     * staged in {@code parts} chunks.
     */
    record Commit(String restore, int parts) implements RestoreOp {
        @Override
        public int featureLevelIn(StateView state) {
            if (RestoreTable.chunks(state, restore).size() != parts) {
                // The staged chunks do not form a complete archive, so this command cannot restore
                // anything and needs only the base level. The state machine will reject the
                // command or return the result of an earlier attempt.
                return FeatureLevels.BASE;
            }
            try {
                return SnapshotArchive.featureLevel(RestoreTable.archive(state, restore));
            } catch (IOException e) {
                // Reject a damaged archive now, so that it cannot raise the cluster's feature level.
                throw ApiException.rejected(String.valueOf(e.getMessage()));
            }
        }

        @Override
        public Boolean apply(Tx tx) {
            int staged = RestoreTable.chunks(tx, restore).size();
            if (staged != parts) {
                throw ApiException.rejected(
                        "failed to restore snapshot: only %d of %d parts are available because "
                                + "the upload timed out or another restore started; try again",
                        staged, parts);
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

    /** A command that deletes the staged chunks of a restore and returns whether there were any. */
    record Drop(String restore) implements RestoreOp {
        @Override
        public Boolean apply(Tx tx) {
            return RestoreTable.drop(tx, restore);
        }
    }
}
