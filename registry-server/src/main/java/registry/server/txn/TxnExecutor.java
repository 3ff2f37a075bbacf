package registry.server.txn;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.HealthCheck;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.KvWrite.Verb;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.Txn;
import registry.api.TxnResult;
import registry.api.TxnResult.Failure;
import registry.api.TxnResult.Row;
import registry.server.catalog.CatalogChanges;
import registry.server.catalog.CatalogTable;
import registry.server.kv.KvTable;
import registry.server.kv.KvWriteExecutor;
import registry.server.state.Deterministic;
import registry.server.state.Keys;
import registry.server.state.Tx;

/**
 * The executor of a transaction's operations. They run in order, and each sees the changes of the earlier ones. All
 * operations are attempted so that all errors are reported together. If any fails, all changes are rolled back.
 */
@Deterministic
final class TxnExecutor {
    private final Tx tx;

    private final List<Supplier<Stream<Row>>> results = new ArrayList<>();

    private TxnExecutor(Tx tx) {
        this.tx = tx;
    }

    static TxnResult run(Tx tx, Txn txn) {
        var executor = new TxnExecutor(tx);
        var failures = new ArrayList<Failure>();
        for (int i = 0; i < txn.ops().size(); i++) {
            try {
                executor.run(txn.ops().get(i));
                tx.applyCascades();
            } catch (ApiException e) {
                failures.add(new Failure(i, e.text()));
            }
        }
        if (failures.isEmpty()) {
            // Use concat instead of flatMap, because an iterator over flatMap buffers all rows of an operation.
            return TxnResult.succeeded(() -> executor.results.stream()
                    .map(Supplier::get)
                    .reduce(Stream.empty(), Stream::concat)
                    .iterator());
        }
        tx.undo();
        return TxnResult.failed(failures);
    }

    private void run(Txn.Op op) {
        if (op.kv() != null) {
            run(op.kv());
        } else if (op.node() != null) {
            Txn.NodeOp nodeOp = op.node();
            Node node = nodeOp.node();
            Node existing = stored(nodeOp);
            run(
                    nodeOp.verb(),
                    "node",
                    quoted(node.node()),
                    node.modifyIndex(),
                    () -> Optional.ofNullable(stored(nodeOp)).map(Row::of),
                    changes -> changes.put(node),
                    new CatalogDeregistration("", existing == null ? node.node() : existing.node(), "", ""));
        } else if (op.service() != null) {
            String node = op.service().node();
            NodeService service = op.service().service();
            run(
                    op.service().verb(),
                    "service",
                    "%s on node %s".formatted(quoted(service.id()), quoted(node)),
                    service.modifyIndex(),
                    () -> Optional.ofNullable(CatalogTable.instance(tx, node, service.id()))
                            .map(instance -> Row.of(instance.service())),
                    changes -> changes.put(node, service),
                    new CatalogDeregistration("", node, service.id(), ""));
        } else if (op.check() != null) {
            HealthCheck check = op.check().check();
            String node = check.node();
            run(
                    op.check().verb(),
                    "check",
                    "%s on node %s".formatted(quoted(check.checkId()), quoted(node)),
                    expectedIndex(check),
                    () -> Optional.ofNullable(CatalogTable.check(tx, node, check.checkId()))
                            .map(Row::of),
                    changes -> changes.put(node, check),
                    new CatalogDeregistration("", node, "", check.checkId()));
        }
    }

    /**
     * Returns the index that a check-and-set requires. An earlier operation that gave the check's node or instance a
     * new address has advanced only the check's index, which is no conflict.
     */
    private long expectedIndex(HealthCheck requested) {
        HealthCheck before = CatalogTable.check(tx.before(), requested.node(), requested.checkId());
        boolean isUnchanged = before != null
                && before.modifyIndex() == requested.modifyIndex()
                && before.with(check -> check.modifyIndex = tx.index())
                        .equals(CatalogTable.check(tx, requested.node(), requested.checkId()));
        return isUnchanged ? tx.index() : requested.modifyIndex();
    }

    private void add(Row row) {
        results.add(() -> Stream.of(row));
    }

    /**
     * Runs an operation on a node, service or check.
     *
     * @param kind the kind of row, for error messages
     * @param name the row's name, for error messages
     * @param expected the ModifyIndex for check-and-set verbs. 0 means that the row must not exist, so
     *     {@code delete-cas} with 0 always fails.
     */
    private void run(
            String verb,
            String kind,
            String name,
            long expected,
            Supplier<Optional<Row>> stored,
            Consumer<CatalogChanges> put,
            CatalogDeregistration target) {
        Optional<Row> before = stored.get();
        String subject = kind + " " + name;
        switch (CatalogVerb.of(verb)) {
            case GET -> {
                if (before.isEmpty()) {
                    throw ApiException.rejected(subject + " doesn't exist");
                }
            }
            case SET -> put.accept(new CatalogChanges(tx));
            case CAS -> {
                requireIndex(subject, before, expected, /* deletes= */ false);
                put.accept(new CatalogChanges(tx));
            }
            case DELETE -> {
                // Deregister only a row that exists. Otherwise, an operation with an empty service
                // ID or check ID would deregister the whole node.
                if (before.isPresent()) {
                    new CatalogChanges(tx).deregister(target);
                }
            }
            case DELETE_CAS -> {
                requireIndex(subject, before, expected, /* deletes= */ true);
                new CatalogChanges(tx).deregister(target);
            }
            case UNKNOWN -> {
                // A misspelled check-and-set reports a stale index first. Logged commands must keep this result.
                if (verb.endsWith("cas")) {
                    requireIndex(subject, before, expected, verb.startsWith("delete"));
                }
                throw ApiException.rejected("unknown %s verb %s", kind, quoted(verb));
            }
        }
        stored.get().ifPresent(this::add);
    }

    private static void requireIndex(String subject, Optional<Row> before, long expected, boolean deletes) {
        if (expected != before.map(Row::modifyIndex).orElse(0L) || (deletes && before.isEmpty())) {
            throw ApiException.rejected("failed to %s %s, index is stale", deletes ? "delete" : "set", subject);
        }
    }

    /**
     * Returns the node that an operation refers to, or null if there is none. The ID takes precedence over the name,
     * except in a {@code cas}, which must compare the index of the node that it would overwrite.
     */
    private @Nullable Node stored(Txn.NodeOp op) {
        String id = op.node().id();
        Node sameName = CatalogTable.node(tx, op.node().node());
        boolean isCas = CatalogVerb.of(op.verb()) == CatalogVerb.CAS;
        return id.isEmpty() || (sameName != null && isCas) ? sameName : CatalogTable.nodeById(tx, id);
    }

    private void run(Txn.Kv op) {
        String key = quoted(op.key());
        switch (KvVerb.of(op.verb())) {
            case SET -> write(op, Verb.SET, "");
            case CAS -> write(op, Verb.CAS, "failed to set key %s, index is stale".formatted(key));
            case LOCK -> {
                requireSession(op);
                Keys.requireUuid(op.session(), "failed session lookup");
                write(
                        op,
                        Verb.LOCK,
                        (KvTable.isDelayed(tx, op.key())
                                        ? "failed to lock key %s due to lock delay"
                                        : "failed to lock key %s, lock is already held")
                                .formatted(key));
            }
            case UNLOCK -> {
                requireSession(op);
                write(
                        op,
                        Verb.UNLOCK,
                        "failed to unlock key %s, lock isn't held, or is held by another session".formatted(key));
            }
            case DELETE -> apply(op, Verb.DELETE);
            case DELETE_TREE -> apply(op, Verb.DELETE_TREE);
            case DELETE_CAS -> {
                if (!apply(op, Verb.DELETE_CAS)) {
                    throw ApiException.rejected("failed to delete key %s, index is stale", key);
                }
            }
            case GET -> add(Row.of(required(op, "")));
            case GET_OR_EMPTY -> {
                KvPair pair = KvTable.get(tx, op.key());
                add(Row.of(pair == null ? new KvPair(0, op.key(), 0, null, null, 0, 0) : pair));
            }
            case GET_TREE -> {
                Collection<KvPair> pairs = KvTable.list(tx, op.key());
                results.add(() -> pairs.stream().map(Row::of));
            }
            case CHECK_INDEX -> {
                KvPair pair = required(op, "failed to check index, ");
                if (pair.modifyIndex() != op.index()) {
                    throw ApiException.rejected(
                            "failed index check for key %s, current modify index %d != %s",
                            key, pair.modifyIndex(), Long.toUnsignedString(op.index()));
                }
                add(Row.of(pair.withoutValue()));
            }
            case CHECK_SESSION -> {
                KvPair pair = required(op, "failed to check session, ");
                String holder = pair.session() == null ? "" : pair.session();
                if (!holder.equals(op.session())) {
                    throw ApiException.rejected(
                            "failed session check for key %s, current session %s != %s",
                            key, quoted(holder), quoted(op.session()));
                }
                add(Row.of(pair.withoutValue()));
            }
            case CHECK_NOT_EXISTS -> {
                if (KvTable.get(tx, op.key()) != null) {
                    throw ApiException.rejected("key %s exists", key);
                }
            }
            case UNKNOWN -> throw ApiException.rejected("unknown KV verb " + quoted(op.verb()));
        }
    }

    private static void requireSession(Txn.Kv op) {
        if (op.session().isEmpty()) {
            throw ApiException.rejected("missing session");
        }
    }

    private KvPair required(Txn.Kv op, String errorPrefix) {
        KvPair pair = KvTable.get(tx, op.key());
        if (pair == null) {
            throw ApiException.rejected("%skey %s doesn't exist", errorPrefix, quoted(op.key()));
        }
        return pair;
    }

    /**
     * Applies a KV write and adds the written entry to the results. The entry's value is omitted, because the client
     * already has it.
     */
    private void write(Txn.Kv op, Verb verb, String failureMessage) {
        if (!apply(op, verb)) {
            throw ApiException.rejected(failureMessage);
        }
        KvPair pair = KvTable.get(tx, op.key());
        if (pair != null) {
            add(Row.of(pair.withoutValue()));
        }
    }

    private boolean apply(Txn.Kv op, Verb verb) {
        String session = op.session().isEmpty() ? null : op.session();
        return new KvWriteExecutor(tx).write(new KvWrite(verb, op.key(), op.value(), op.flags(), op.index(), session));
    }

    /** Quotes printable text like Go's {@code %q}. */
    private static String quoted(String text) {
        return '"' + text.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }
}
