package registry.consul;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.commons.io.function.IOBiConsumer;
import org.jspecify.annotations.Nullable;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePackException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.Node;
import registry.api.PreparedQuery;
import registry.api.Session;
import registry.api.Txn;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.fsm.Fsm;
import registry.server.kv.KvOp;
import registry.server.kv.KvTable;
import registry.server.preparedquery.QueryOp;
import registry.server.preparedquery.QueryTable;
import registry.server.session.SessionOp;
import registry.server.session.SessionTable;
import registry.server.state.Keys;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.Tx;
import registry.server.txn.TxnOp;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Applies the commands of Consul's Raft log to an imported state. */
final class RaftLogReplayer implements IOBiConsumer<Long, byte[]> {
    /** The flag in a type byte that allows older Consul versions to ignore the command. */
    private static final int IGNORE_UNKNOWN_TYPE_FLAG = 0x80;

    /**
     * The simulated time between two commands. It is longer than the maximum lock-delay, so a lock-delay cannot make
     * the replay reject a lock that Consul granted.
     */
    private static final long STEP_MILLIS = 61_000;

    private final Map<String, Integer> skipped;

    /** The index of the last command of the legacy ACL API for each secret. */
    private final Map<String, Long> legacyWrites = new HashMap<>();

    private State state;

    RaftLogReplayer(State state, Map<String, Integer> skipped) {
        this.state = state;
        this.skipped = skipped;
    }

    @Override
    public void accept(Long index, byte[] command) throws IOException {
        int type = Byte.toUnsignedInt(command[0]) & ~IGNORE_UNKNOWN_TYPE_FLAG;
        try {
            JsonNode request =
                    MsgpackDecoder.read(MessagePack.newDefaultUnpacker(command, 1, command.length - 1), false);
            if (ForeignData.countIfForeign(request, skipped)) {
                if (MessageType.of(type) == MessageType.PREPARED_QUERY) {
                    // An update may have pointed an imported query at a peer.
                    apply(
                            index,
                            new QueryOp.Delete(Keys.fold(request.at("/Query/ID").asString(""))));
                }
                return;
            }
            ForeignData.removeFromBatch(request, skipped);
            removeStaleUpgrades(request);
            Op<?> op = op(index, type, request);
            if (op != null) {
                apply(index, op);
            }
        } catch (JacksonException e) {
            ImportReport.count(skipped, "commands of type " + MessageType.title(type) + " that could not be parsed");
        } catch (MessagePackException | IllegalArgumentException | ClassCastException e) {
            // The command is not MessagePack, has an unknown verb, or has a scalar in place of a map.
            throw new IOException("failed to parse command " + index + " of Consul's Raft log: " + e, e);
        }
    }

    /**
     * Removes the tokens that fail the check-and-set with which Consul's leader upgrades legacy tokens. They were
     * updated or deleted after the leader had read them.
     */
    private void removeStaleUpgrades(JsonNode request) {
        if (request.path("CAS").booleanValue(false) && request.path("Tokens") instanceof ArrayNode tokens) {
            tokens.removeIf(
                    token -> legacyWrites.getOrDefault(token.path("SecretID").asString(""), 0L)
                            > token.path("ModifyIndex").longValue(0));
        }
    }

    private void apply(long index, Op<?> op) {
        state = Fsm.after(state, index, state.time() + STEP_MILLIS, op);
        if (KvTable.hasPendingDelays(state)) {
            state = Fsm.after(state, index, state.time(), new KvOp.StartLockDelays(index, state.time()));
        }
    }

    /**
     * Finishes the replay and returns the final state. This method restarts session TTLs, deletes expired tokens,
     * schedules the expiry of the remaining tokens, and deletes binding rules whose auth method does not exist.
     *
     * @throws IOException if the state has {@link InvalidKeys}
     */
    State finish() throws IOException {
        InvalidKeys.requireNone(state);
        // Use a single command, because a further one would bring each deadline STEP_MILLIS closer.
        List<Op<?>> steps = List.of(
                new SessionOp.ResetTtls(0),
                AclImporter.restartExpiry(Instant.now()),
                AuthMethodImporter.deleteOrphanedRules(),
                (Op<Boolean>) InvalidKeys::forgetDeleted);
        apply(state.index() + 1, AclImporter.all(steps));
        return state;
    }

    private @Nullable Op<?> op(long index, int type, JsonNode request) throws IOException {
        return switch (MessageType.of(type)) {
            case REGISTER -> register(ConsulStructMapper.registration(request, skipped));
            case DEREGISTER ->
                new CatalogOp.Deregister(ConsulStructMapper.record(request, CatalogDeregistration.class));
            case KVS -> kvOp(write(request));
            case SESSION -> session(request);
            case PREPARED_QUERY -> query(request);
            case TXN -> txn(request);
            // Tombstone garbage collection does not need to be replayed.
            case TOMBSTONE -> null;
            case ACL -> {
                legacyWrites.put(request.path("ACL").path("ID").asString(""), index);
                yield AclImporter.legacyCommand(state, request, skipped);
            }
            case ACL_BOOTSTRAP,
                    ACL_TOKEN,
                    ACL_TOKEN_DELETE,
                    ACL_POLICY,
                    ACL_POLICY_DELETE,
                    ACL_ROLE,
                    ACL_ROLE_DELETE,
                    ACL_AUTH_METHOD_DELETE,
                    ACL_BINDING_RULE_DELETE -> AclImporter.command(MessageType.of(type), request);
            case ACL_AUTH_METHOD -> AuthMethodImporter.methods(request.path("AuthMethods"), skipped);
            case ACL_BINDING_RULE -> AuthMethodImporter.rules(request.path("BindingRules"));
            case null, default -> {
                MessageType.countSkipped(type, skipped);
                yield null;
            }
        };
    }

    /**
     * Returns a registration that invalidates the sessions of a renamed node, as Consul does. Later commands may grant
     * their locks to other sessions.
     */
    private static Op<?> register(CatalogRegistration registration) {
        return tx -> {
            Node before = CatalogTable.nodeById(tx, registration.id());
            new CatalogOp.Register(registration).apply(tx);
            if (before != null && CatalogTable.node(tx, before.node()) == null) {
                SessionTable.invalidateForNode(tx, before.node());
            }
            return true;
        };
    }

    private static Op<?> kvOp(KvWrite write) {
        return tx -> {
            if (new KvOp.Write(write).apply(tx)
                    && (write.verb() == KvWrite.Verb.SET || write.verb() == KvWrite.Verb.CAS)) {
                resetLockIndex(tx, write.key());
            }
            return true;
        };
    }

    /**
     * Resets a key's lock index, as Consul does in {@code set} and {@code cas}. That advances the ModifyIndex even if
     * the value is unchanged, and a later check-and-set in the log expects it.
     */
    private static void resetLockIndex(Tx tx, String key) {
        KvPair pair = KvTable.get(tx, key);
        if (pair != null && pair.lockIndex() != 0) {
            tx.put(
                    KvTable.PAIRS,
                    new KvPair(0, key, pair.flags(), pair.value(), pair.session(), pair.createIndex(), tx.index()));
        }
    }

    private static KvWrite write(JsonNode request) throws IOException {
        KvPair entry = ConsulStructMapper.pair(request.path("DirEnt"));
        String verb = request.path("Op").asString("").toUpperCase(Locale.ROOT).replace('-', '_');
        return new KvWrite(
                KvWrite.Verb.valueOf(verb),
                entry.key(),
                entry.value(),
                entry.flags(),
                entry.modifyIndex(),
                entry.session());
    }

    private Op<?> session(JsonNode request) throws IOException {
        Session session = ConsulStructMapper.session(request.path("Session"));
        return request.path("Op").asString("").equals("destroy")
                ? new SessionOp.Destroy(Keys.fold(session.id()))
                : new SessionOp.Create(session, ConsulStructMapper.graceMillis(session));
    }

    private Op<?> query(JsonNode request) throws IOException {
        PreparedQuery query = ConsulStructMapper.query(request.path("Query"), skipped);
        if (request.path("Op").asString("").equals("delete")) {
            return new QueryOp.Delete(query.id());
        }
        // The earlier version of an updated query may have been skipped.
        return state.get(QueryTable.QUERIES, query.id()) == null
                ? new QueryOp.Create(query)
                : new QueryOp.Update(query);
    }

    private Op<?> txn(JsonNode request) throws IOException {
        List<Txn.Op> steps = new ArrayList<>();
        for (JsonNode each : request.path("Ops")) {
            // Consul's operation struct has one field per kind of operation. Remove the unused
            // fields, which are null or have no verb.
            each.properties()
                    .removeIf(step -> step.getValue().path("Verb").asString("").isEmpty());
            if (each.at("/Node/Verb").asString("").startsWith("delete")
                    && each.at("/Node/Node") instanceof ObjectNode node) {
                node.remove("ID"); // Consul has deleted the node by its name.
            }
            ConsulStructMapper.keepDefaultPort(each.at("/Service/Service"), skipped);
            JsonNode kv = ((ObjectNode) each).remove("KV");
            steps.add(
                    kv == null ? ConsulStructMapper.record(each, Txn.Op.class) : new Txn.Op(kv(kv), null, null, null));
        }
        return tx -> {
            if (new TxnOp(new Txn(steps)).apply(tx).results() != null) {
                for (Txn.Op step : steps) {
                    Txn.Kv kv = step.kv();
                    if (kv != null && (kv.verb().equals("set") || kv.verb().equals("cas"))) {
                        resetLockIndex(tx, kv.key());
                    }
                }
            }
            return true;
        };
    }

    private static Txn.Kv kv(JsonNode step) throws IOException {
        KvPair entry = ConsulStructMapper.pair(step.path("DirEnt"));
        return new Txn.Kv(
                step.path("Verb").asString(""),
                entry.key(),
                entry.value(),
                entry.flags(),
                entry.modifyIndex(),
                entry.session() == null ? "" : entry.session());
    }
}
