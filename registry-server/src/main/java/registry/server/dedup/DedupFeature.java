package registry.server.dedup;

import java.util.List;
import registry.server.feature.CommandType;
import registry.server.feature.Feature;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.TableSpec;
import registry.server.state.ResultType;

/** The stored results that make retried writes idempotent. */
public final class DedupFeature implements Feature {

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(TableSpec.hidden(DedupTable.CLIENTS, MemoryAccounting.exempt()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(CommandType.of(22, RejectOp.class, ResultType.BOOLEAN));
    }
}
