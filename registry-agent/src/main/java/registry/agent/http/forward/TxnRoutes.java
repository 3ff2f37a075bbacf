package registry.agent.http.forward;

import java.util.List;
import java.util.Map;
import registry.agent.config.AgentConfig;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.ReadOptions;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.api.Txn;
import registry.api.compat.RequestBodyDecoder;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.RequestLimits;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.txn.TxnEndpoint;

/** The {@code /v1/txn} endpoint, which applies several operations atomically. Compatible with Consul 1.9.8. */
record TxnRoutes(ForwardingHandler forwarder, AgentConfig config) {

    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.SERVERS, RouteFlag.NAMESPACED, RouteFlag.TXN_BODY)
                .add("PUT", "/v1/txn", this::apply);
    }

    private ApiResponse apply(ApiRequest request) throws InterruptedException {
        ReadOptions options = ReadOptions.of(request, config.queries(), false);
        Txn txn = new Txn(ops(request));
        config.http().limits().requests().checkTxn(txn);
        RpcRoute route = txn.writes() ? TxnEndpoint.APPLY : TxnEndpoint.READ;
        Map<String, List<String>> params =
                request.pretty() ? Map.of(ServerRequest.PRETTY_PARAM, List.of("")) : Map.of();
        var serverRequest = ServerRequest.of(route, request.credential(), "", params)
                .withBody(Json.write(txn))
                .with(options.consistency())
                .withClient(request.clientNetwork())
                .streamed(true);
        ServerClient servers = forwarder.servers(request);
        return ForwardingHandler.repeatIfTooOld(
                servers, serverRequest, servers.call(serverRequest), options.maxStale());
    }

    private List<Txn.Op> ops(ApiRequest request) {
        try {
            return RequestBodyDecoder.readList(request.body(), Txn.Op.class, RequestLimits::checkTxnOps);
        } catch (ApiException e) {
            throw RequestBodyDecoder.withErrorPrefix("Failed to parse body: ", e);
        }
    }
}
