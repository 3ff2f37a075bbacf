package registry.consul;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.KvPair;
import registry.api.Node;
import registry.api.Session;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.Instance;
import registry.server.kv.KvTable;
import registry.server.kv.Tombstone;
import registry.server.preparedquery.QueryTable;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.Keys;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.Tx;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/** Builds the registry's replicated state from the rows of a Consul snapshot. */
final class SnapshotImporter {
    private final String datacenter;
    private final Set<String> nodes = new HashSet<>();
    private final List<Instance> instances = new ArrayList<>();
    private final List<HealthCheck> checks = new ArrayList<>();
    private final Set<String> sessions = new HashSet<>();
    private final List<KvPair> pairs = new ArrayList<>();
    private final List<Op<?>> aclObjects = new ArrayList<>();
    private final Tx state;
    private final Map<String, Integer> skipped;

    /**
     * Creates an importer.
     *
     * @param datacenter the datacenter to assign to nodes that have no datacenter
     * @param skipped the map in which skipped rows are counted
     */
    SnapshotImporter(long index, String datacenter, Map<String, Integer> skipped) {
        this.datacenter = datacenter;
        this.state = new Tx(State.empty(), index, 0);
        this.skipped = skipped;
    }

    /** Imports a row, or counts it as skipped. */
    void add(int type, JsonNode row) throws IOException {
        if (ForeignData.countIfForeign(row, skipped)) {
            return;
        }
        try {
            switch (MessageType.of(type)) {
                case REGISTER -> registration(row);
                case KVS -> pairs.add(ConsulStructMapper.pair(row));
                case SESSION -> session(row);
                case TOMBSTONE -> {
                    KvPair tombstone = ConsulStructMapper.pair(row);
                    state.put(KvTable.TOMBSTONES, new Tombstone(tombstone.key(), tombstone.modifyIndex(), 0));
                }
                case PREPARED_QUERY -> state.put(QueryTable.QUERIES, ConsulStructMapper.query(row, skipped));
                case ACL_TOKEN, ACL_POLICY, ACL_ROLE ->
                    aclObjects.add(AclImporter.rows(MessageType.of(type), List.of(row)));
                case ACL_AUTH_METHOD -> aclObjects.add(AuthMethodImporter.methods(List.of(row), skipped));
                case ACL_BINDING_RULE -> aclObjects.add(AuthMethodImporter.rules(List.of(row)));
                case null, default -> MessageType.countSkipped(type, skipped);
            }
        } catch (JacksonException e) {
            ImportReport.count(skipped, "rows of type " + MessageType.title(type) + " that could not be parsed");
        }
    }

    private void registration(JsonNode row) throws IOException {
        CatalogRegistration registration = ConsulStructMapper.registration(row, skipped);
        long created = row.path("CreateIndex").longValue(0);
        long modified = row.path("ModifyIndex").longValue(0);
        // The snapshots of Consul 1.7 omit the indexes of nodes.
        Node node = registration.toNode(datacenter).withIndexes(created == 0 ? state.index() : created, modified);
        if (nodes.add(Keys.fold(node.node()))) {
            state.put(CatalogTable.NODES, node);
        }
        if (registration.service() != null) {
            instances.add(new Instance(Keys.fold(node.node()), registration.service()));
        }
        checks.addAll(registration.checks());
    }

    private void session(JsonNode row) throws IOException {
        Session session = ConsulStructMapper.session(row);
        if (nodes.contains(Keys.fold(session.node()))) {
            sessions.add(session.id());
            // The session's TTL starts again from the time of the import.
            long grace = ConsulStructMapper.graceMillis(session);
            state.put(SessionTable.SESSIONS, new SessionRow(session, grace, grace));
        } else {
            ImportReport.count(skipped, "sessions of unknown nodes");
        }
    }

    /** Returns an operation that adds all ACL objects to a state. */
    Op<?> aclObjects() {
        return AclImporter.all(aclObjects);
    }

    /** Adds the rows that depend on other rows, and returns the state without the ACL objects. Call this once. */
    State finish() {
        Set<String> instanceKeys = new HashSet<>();
        for (Instance instance : instances) {
            instanceKeys.add(instance.key());
            state.put(CatalogTable.INSTANCES, instance);
            state.bumpIndex(IndexKeys.service(instance.name()));
        }
        for (HealthCheck check : checks) {
            if (check.serviceId().isEmpty()
                    || instanceKeys.contains(Keys.join(Keys.fold(check.node()), Keys.fold(check.serviceId())))) {
                state.put(CatalogTable.CHECKS, check);
            } else {
                ImportReport.count(skipped, "checks of unknown services");
            }
        }
        for (KvPair pair : pairs) {
            boolean hasLostSession = pair.session() != null && !sessions.contains(pair.session());
            if (hasLostSession) {
                ImportReport.count(skipped, "locks whose session was not imported");
            }
            state.put(KvTable.PAIRS, hasLostSession ? pair.released(pair.modifyIndex()) : pair);
        }
        return state.after();
    }
}
