package registry.server.txn;

import java.util.List;
import registry.rpc.RequestLimits;
import registry.server.catalog.CatalogFeature;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;

/** Transactions on the key/value store and the catalog. */
public final class TxnFeature implements Feature {

    @Override
    public List<CommandType<?>> commands() {
        return List.of(CommandType.of(10, TxnOp.class, new TxnResultType()));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(
                TxnEndpoint.ROUTES,
                server -> new TxnEndpoint(
                        server.requestProposer(),
                        server.consensus(),
                        CatalogFeature.validator(server),
                        new RequestLimits(server.config().limits()),
                        server.config().acl().keyListPolicy())));
    }
}
