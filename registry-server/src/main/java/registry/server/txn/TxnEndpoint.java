package registry.server.txn;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import registry.api.ApiException;
import registry.api.Txn;
import registry.api.TxnResult;
import registry.api.TxnResult.Failure;
import registry.api.TxnResult.Row;
import registry.api.compat.RequestBodyDecoder;
import registry.common.acl.Authorizer;
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RequestLimits;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogPermissions;
import registry.server.catalog.RegistrationValidator;
import registry.server.raft.ReplicatedLog;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ReadThrottle;
import registry.server.rpc.ServerRoute;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * The endpoints that validate, authorize and run transactions, compatible with Consul 1.9.8.
 *
 * @param keyListPolicy whether {@code get-tree} requires {@code key:list} on the prefix
 */
public record TxnEndpoint(
        Proposer proposer,
        ReplicatedLog consensus,
        RegistrationValidator validator,
        RequestLimits limits,
        boolean keyListPolicy) {

    /**
     * The internal route that applies the {@link Txn} in the request body. The transaction must contain at least one
     * write operation.
     */
    public static final ServerRoute<TxnEndpoint> APPLY =
            ServerRoute.write("PUT", "Txn.Apply", TxnEndpoint::write).timedAs("txn.apply");

    /** The internal route that runs the read-only {@link Txn} in the body. */
    public static final ServerRoute<TxnEndpoint> READ = ServerRoute.unfilteredQuery(
                    "Txn.Read", ServerRoute.Check.none(), TxnEndpoint::plan)
            .with(RouteFlag.QUERY_BODY);

    public static final List<ServerRoute<TxnEndpoint>> ROUTES = List.of(APPLY, READ);

    /** The limit on the estimated response size of a transaction with both writes and KV reads. */
    private static final long MAX_RESULT_BYTES = 1 << 20;

    private static final long ROW_OVERHEAD_BYTES = 200;

    private ApiResponse write(State state, Authorizer caller, ServerRequest request) {
        Txn requested = parse(request.body());
        if (!requested.writes()) {
            // Reject read-only transactions on this route. They may need no permissions, so
            // accepting them would let any client append to the Raft log.
            throw ApiException.badRequest(
                    "transaction has no write operations; read-only transactions must use the RPC method "
                            + READ.name());
        }
        TxnResult result = run(state, caller, requested, txn -> apply(state, caller, request, txn));
        return ApiResponse.json(request, result).withStatus(statusOf(result));
    }

    private ReadPlan plan(ServerRequest request) {

        boolean isStale = request.consistency() == Consistency.STALE;
        long contact = isStale ? consensus.lastContactMillis() : 0;
        return ReadPlan.now((state, caller) -> {
            TxnResult result = run(state, caller, parse(request.body()), txn -> read(state, txn));
            return readResponse(request, result, contact);
        });
    }

    private Txn parse(byte[] json) {
        Txn txn = RequestBodyDecoder.readInternal(json, Txn.class);
        limits.checkTxn(txn);
        return new Txn(txn.ops().stream().map(TxnEndpoint::withStoredIds).toList());
    }

    /**
     * Returns an operation with the IDs under which its objects are stored. This precedes the authorization, so that
     * the permissions are checked for the objects that the operation changes.
     */
    private static Txn.Op withStoredIds(Txn.Op op) {
        Txn.Kv kv = op.kv();
        if (kv != null) {
            kv = new Txn.Kv(kv.verb(), kv.key(), kv.value(), kv.flags(), kv.index(), Keys.fold(kv.session()));
        }
        Txn.ServiceOp service = op.service();
        if (service != null && CatalogVerb.of(service.verb()).isDelete()) {
            String id = CatalogPermissions.idOf(service.service());
            service = new Txn.ServiceOp(
                    service.verb(), service.node(), service.service().with(s -> s.id = id));
        }
        Txn.CheckOp check = op.check();
        if (check != null && CatalogVerb.of(check.verb()).isDelete()) {
            String id = CatalogPermissions.idOf(check.check());
            check = new Txn.CheckOp(check.verb(), check.check().with(c -> c.checkId = id));
        }
        return new Txn.Op(kv, op.node(), service, check);
    }

    private TxnResult run(State state, Authorizer caller, Txn txn, Function<Txn, TxnResult> transaction) {
        return new TxnPermissions(keyListPolicy).run(state, caller, txn, transaction);
    }

    private static int statusOf(TxnResult result) {
        return result.errors() == null ? 200 : 409;
    }

    /** The response to a read-only transaction, which adds query metadata to the result. */
    private record ReadResponse(
            @JsonUnwrapped TxnResult result,
            long index,
            long lastContact,
            boolean knownLeader,
            String consistencyLevel,
            boolean notModified) {}

    private ApiResponse readResponse(ServerRequest request, TxnResult result, long contactMillis) {
        boolean knownLeader = consensus.leaderId().isPresent();
        long contact = TimeUnit.MILLISECONDS.toNanos(contactMillis);
        var read = new ReadResponse(result, 0, contact, knownLeader, "", false);
        return ApiResponse.json(ByteArrays.NONE)
                .withContent(out -> request.writeJson(read, out))
                .withStatus(statusOf(result))
                .with("X-Consul-Knownleader", String.valueOf(knownLeader))
                .with("X-Consul-Lastcontact", String.valueOf(contactMillis));
    }

    /**
     * Validates and proposes a transaction, and returns its results or the errors that rolled it back.
     *
     * @param state the current state, used for a dry run that checks the size of the results
     */
    private TxnResult apply(State state, Authorizer caller, ServerRequest request, Txn txn) {
        var failures = new ArrayList<Failure>();
        Txn complete = complete(txn, failures);
        if (!failures.isEmpty()) {
            return TxnResult.failed(failures);
        }
        if (txn.ops().stream()
                .anyMatch(op -> op.kv() != null && KvVerb.of(op.kv().verb()).returnsValues())) {
            TxnResult trial = TxnExecutor.run(new Tx(state, state.index(), state.time()), complete);
            if (ReadThrottle.run(request, throttle -> exceedsResultLimit(trial, caller, throttle))) {
                throw new ApiException(
                        ApiException.Kind.TOO_LARGE,
                        "A transaction with writes may read at most 1 MiB; use a read-only transaction to read more");
            }
        }
        return proposer.propose(new TxnOp(complete));
    }

    /**
     * Returns whether the estimated size of the response exceeds {@link #MAX_RESULT_BYTES}. The limit exists because
     * the response is built in memory. Rows hidden by ACLs are not counted, so that the resulting error cannot reveal
     * their existence or size.
     */
    private static boolean exceedsResultLimit(TxnResult result, Authorizer caller, ReadThrottle throttle) {
        long bytes = 0;
        for (Row row : result.results() == null ? List.<Row>of() : result.results()) {
            throttle.countRow();
            if (TxnPermissions.isVisible(caller, row)) {
                byte[] value = row.kv() == null ? null : row.kv().value();
                bytes += ROW_OVERHEAD_BYTES + (value == null ? 0 : value.length);
            }
            if (bytes > MAX_RESULT_BYTES) {
                return true;
            }
        }
        return false;
    }

    /** Runs a read-only transaction against {@code state}. */
    private TxnResult read(State state, Txn txn) {
        if (txn.writes()) {
            throw ApiException.badRequest("a read-only transaction must not contain write operations");
        }
        var failures = new ArrayList<Failure>();
        Txn complete = complete(txn, failures);
        return failures.isEmpty()
                ? TxnExecutor.run(new Tx(state, state.index(), state.time()), complete)
                : TxnResult.failed(failures);
    }

    private Txn complete(Txn txn, List<Failure> failures) {
        var ops = new ArrayList<Txn.Op>();
        for (Txn.Op op : txn.ops()) {
            try {
                ops.add(complete(op));
            } catch (ApiException e) {
                failures.add(new Failure(ops.size() + failures.size(), e.text()));
            }
        }
        return new Txn(ops);
    }

    private Txn.Op complete(Txn.Op op) {
        if (op.kv() != null && op.kv().key().isEmpty() && KvVerb.of(op.kv().verb()) != KvVerb.DELETE_TREE) {
            throw ApiException.rejected("Must provide key");
        }
        Txn.NodeOp node = op.node();
        if (node != null && CatalogVerb.of(node.verb()).isUpsert()) {
            node = new Txn.NodeOp(node.verb(), validator.complete(node.node()));
        } else if (node != null && CatalogVerb.of(node.verb()).isDelete()) {
            RegistrationValidator.checkNodeReference(node.node());
        }
        Txn.ServiceOp service = op.service();
        if (service != null && CatalogVerb.of(service.verb()).isUpsert()) {
            service = new Txn.ServiceOp(
                    service.verb(), service.node(), validator.complete(service.node(), service.service()));
        }
        Txn.CheckOp check = op.check();
        if (check != null && CatalogVerb.of(check.verb()).isUpsert()) {
            String type = check.check().type();
            check = new Txn.CheckOp(
                    check.verb(),
                    validator
                            .complete(check.check().node(), check.check())
                            // The validator derives a missing check type from the check definition. A transaction must
                            // store the type as it was sent, so restore the original value.
                            .with(c -> c.type = type));
        }
        return new Txn.Op(op.kv(), node, service, check);
    }
}
