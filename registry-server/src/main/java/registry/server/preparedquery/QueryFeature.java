package registry.server.preparedquery;

import java.util.List;
import registry.api.PreparedQuery;
import registry.api.json.Json;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.TableSpec;
import registry.server.state.ResultType;

/** The feature that provides prepared queries and query templates. */
public final class QueryFeature implements Feature {

    @Override
    public List<TableSpec<?>> tables() {
        // ACLs do not filter this table, because any caller may execute a query. The endpoint checks whether the caller
        // may read a query's definition. Queries count as application data for the memory limits, because any
        // application with session:write can create unnamed queries.
        return List.of(TableSpec.filtered(
                QueryTable.QUERIES, (_, _) -> true, MemoryAccounting.applicationData(QueryFeature::estimateBytes)));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(
                CommandType.of(12, QueryOp.Create.class, ResultType.STRING),
                CommandType.of(13, QueryOp.Update.class, ResultType.STRING),
                CommandType.of(14, QueryOp.Delete.class, ResultType.STRING));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(
                QueryEndpoint.ROUTES,
                server -> new QueryEndpoint(
                        server.requestProposer(),
                        server.consensus(),
                        server.config().datacenter())));
    }

    private static long estimateBytes(PreparedQuery query) {
        return (long) MemoryAccounting.ROW_OVERHEAD_BYTES + Json.write(query).length;
    }
}
