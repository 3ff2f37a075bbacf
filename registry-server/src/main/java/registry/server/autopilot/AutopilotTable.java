package registry.server.autopilot;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.AutopilotConfig;
import registry.server.state.Deterministic;
import registry.server.state.Op;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/** The table that stores the Autopilot configuration. It has one row, or none before the first write. */
@Deterministic
public final class AutopilotTable {
    private static final String KEY = "config";

    public static final TableDef<AutopilotConfig> CONFIG = TableDef.of(
                    "autopilot-config", AutopilotConfig.class, config -> KEY, List.of())
            .restoredBy((row, here, into) -> row.withIndexes(into.index(), into.index()));

    private AutopilotTable() {}

    static @Nullable AutopilotConfig config(StateView state) {
        return state.get(CONFIG, KEY);
    }

    /** The kind of write: unconditional or check-and-set. */
    public enum Verb {
        SET,
        /**
         * A check-and-set write. It succeeds only if the given index equals the row's {@code ModifyIndex}. If the row
         * does not exist, the index must be 0.
         */
        CAS
    }

    /** The command that writes the configuration. Its result is false if a check-and-set fails. */
    public record Write(AutopilotConfig config, Verb verb, long cas) implements Op<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            AutopilotConfig existing = AutopilotTable.config(tx);
            boolean shouldWrite = verb == Verb.SET || cas == (existing == null ? 0 : existing.modifyIndex());
            if (shouldWrite) {
                long createIndex = existing == null ? tx.index() : existing.createIndex();
                tx.put(CONFIG, config.withIndexes(createIndex, tx.index()));
            }
            return shouldWrite;
        }
    }
}
