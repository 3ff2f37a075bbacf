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
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RequestLimits;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.rpc.acl.Authorizer;
import registry.server.catalog.RegistrationValidator;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ReadThrottle;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * Transactions, with their defaults and refusals. Source: Consul 1.9.8
 *
 * @param listsKeys whether many keys need key:list on their prefix
 */
public record TxnEndpoint(
        Proposer proposer,
        Consensus consensus,
        RegistrationValidator rules,
        RequestLimits limits,
        boolean listsKeys) {

    /** Applies the {@link Txn} in the body, which must contain a write. */
    public static final ServerRoute<TxnEndpoint> APPLY =
            ServerRoute.write("PUT", "Txn.Apply", TxnEndpoint::write).timedAs("txn.apply");

    /** Runs the read-only {@link Txn} in the body. */
    public static final ServerRoute<TxnEndpoint> READ =
            ServerRoute.unfilteredQuery("Txn.Read", ServerRoute.Check.none(), TxnEndpoint::plan)
                    .with(RouteFlag.QUERY_BODY);

    public static final List<ServerRoute<TxnEndpoint>> ROUTES = List.of(APPLY, READ);

    /** The most that a transaction may read which also writes, in bytes of values. */
    private static final long MAX_READ = 1 << 20;

    private static final long ROW_BYTES = 200;

    private ApiResponse write(State state, Authorizer caller, ServerRequest request) {
        Txn wanted = parse(request.body());
        if (!wanted.writes()) {
            // Reads need no permission, so any client could otherwise append to the Raft log.
            throw ApiException.badRequest(
                    "transaction has no write operations: send it as " + READ.name());
        }
        TxnResult result = run(state, caller, wanted, txn -> apply(state, caller, request, txn));
        return ApiResponse.json(request, result).withStatus(statusOf(result));
    }

    private ReadPlan plan(ServerRequest request) {

        boolean isStale = request.consistency() == Consistency.STALE;
        long contact = isStale ? consensus.lastContactMillis() : 0;
        return ReadPlan.now((state, caller) -> {
            TxnResult result = run(state, caller, parse(request.body()), txn -> read(state, txn));
            return answer(request, result, contact);
        });
    }

    private Txn parse(byte[] json) {
        Txn txn = RequestBodyDecoder.readInternal(json, Txn.class);
        limits.checkTxn(txn);
        return txn;
    }

    private TxnResult run(
            State state, Authorizer caller, Txn txn, Function<Txn, TxnResult> transaction) {
        return new TxnPermissions(listsKeys).run(state, caller, txn, transaction);
    }

    private static int statusOf(TxnResult result) {
        return result.errors() == null ? 200 : 409;
    }

    /** What the answer to a transaction that only reads has more than others. */
    private record Read(
            @JsonUnwrapped TxnResult result,
            long index,
            long lastContact,
            boolean knownLeader,
            String consistencyLevel,
            boolean notModified) {}

    private ApiResponse answer(ServerRequest request, TxnResult result, long contactMillis) {
        boolean knownLeader = !consensus.leaderId().isEmpty();
        long contact = TimeUnit.MILLISECONDS.toNanos(contactMillis);
        var read = new Read(result, 0, contact, knownLeader, "", false);
        return ApiResponse.json(ByteArrays.NONE)
                .withContent(out -> request.writeJson(read, out))
                .withStatus(statusOf(result))
                .with("X-Consul-Knownleader", String.valueOf(knownLeader))
                .with("X-Consul-Lastcontact", String.valueOf(contactMillis));
    }

    /**
     * Runs the steps, or says why none of them had an effect.
     *
     * @param state the present one, in which they are tried
     */
    private TxnResult apply(State state, Authorizer caller, ServerRequest request, Txn txn) {
        var failures = new ArrayList<Failure>();
        Txn complete = complete(txn, failures);
        if (!failures.isEmpty()) {
            return TxnResult.failed(failures);
        }
        if (txn.ops().stream()
                .anyMatch(op -> op.kv() != null && op.kv().verb().startsWith("get"))) {
            TxnResult trial = TxnExecutor.run(new Tx(state, state.index(), state.time()), complete);
            if (ReadThrottle.run(request, throttle -> readsTooMuch(trial, caller, throttle))) {
                throw new ApiException(
                        ApiException.Kind.TOO_LARGE,
                        "A transaction that writes may read at most 1 MB, one that only reads as much as it likes");
            }
        }
        return proposer.propose(new TxnOp(complete));
    }

    /**
     * Returns whether the response, which is built in memory, would exceed {@link #MAX_READ}.
     * Hidden rows do not count, because the limit would otherwise reveal their existence and size.
     */
    private static boolean readsTooMuch(
            TxnResult result, Authorizer caller, ReadThrottle throttle) {
        long bytes = 0;
        for (Row row : result.results() == null ? List.<Row>of() : result.results()) {
            throttle.countRow();
            if (TxnPermissions.isVisible(caller, row)) {
                byte[] value = row.kv() == null ? null : row.kv().value();
                bytes += ROW_BYTES + (value == null ? 0 : value.length);
            }
            if (bytes > MAX_READ) {
                return true;
            }
        }
        return false;
    }

    /** Runs steps that only read, all of them in {@code state}. */
    private TxnResult read(State state, Txn txn) {
        if (txn.writes()) {
            throw ApiException.badRequest("a transaction that writes is no read");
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
        if (op.kv() != null && op.kv().key().isEmpty() && !op.kv().verb().equals("delete-tree")) {
            throw ApiException.rejected("Must provide key");
        }
        Txn.NodeOp node = op.node();
        if (node != null && puts(node.verb())) {
            node = new Txn.NodeOp(node.verb(), rules.complete(node.node()));
        }
        Txn.ServiceOp of = op.service();
        if (of != null && puts(of.verb())) {
            of = new Txn.ServiceOp(of.verb(), of.node(), rules.complete(of.node(), of.service()));
        }
        Txn.CheckOp check = op.check();
        if (check != null && puts(check.verb())) {
            String type = check.check().type();
            check =
                    new Txn.CheckOp(
                            check.verb(),
                            rules.complete(check.check().node(), check.check())
                                    // Unlike in a registration it is not made of the definition.
                                    .with(c -> c.type = type));
        }
        return new Txn.Op(op.kv(), node, of, check);
    }

    /** Whether a step of the catalogue puts what it names. */
    private static boolean puts(String verb) {
        return verb.equals("set") || verb.equals("cas");
    }
}
