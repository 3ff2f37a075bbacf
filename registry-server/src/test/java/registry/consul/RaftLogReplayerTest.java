package registry.consul;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.msgpack.core.MessageBufferPacker;
import org.msgpack.core.MessagePack;
import registry.api.AclGrants;
import registry.api.AclToken;
import registry.api.HealthCheck;
import registry.api.KvPair;
import registry.api.PreparedQuery;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.task.Clock;
import registry.server.acl.AclTables;
import registry.server.acl.StateTokenResolver;
import registry.server.catalog.CatalogTable;
import registry.server.kv.KvTable;
import registry.server.preparedquery.QueryTable;
import registry.server.session.SessionEndpoint;
import registry.server.session.SessionTable;
import registry.server.state.State;

/** Tests commands that the recorded Raft logs do not contain. */
class RaftLogReplayerTest {
    private static final String FIRST_SESSION = "11111111-2222-3333-4444-555555555555";

    private final Map<String, Integer> skipped = new TreeMap<>();
    private final RaftLogReplayer replayer = new RaftLogReplayer(State.empty(), skipped);
    private long index;

    /** The binary form of about one time in 200 is also valid UTF-8. */
    @Test
    void importsTokensWithAnyCreationAndExpirationTime() throws IOException {
        var random = new Random(1);
        Map<String, List<String>> expected = new TreeMap<>();
        for (int i = 0; i < 2000; i++) {
            String id = "token-" + i;
            String created = timeAfter("2018-01-01T00:00:00Z", random);
            String expires = timeAfter("2200-01-01T00:00:00Z", random);
            expected.put(id, List.of(created, expires));
            Map<String, Object> token = Map.of(
                    "AccessorID",
                    id,
                    "SecretID",
                    id,
                    "CreateTime",
                    AclImporter.encodeTime(created),
                    "ExpirationTime",
                    AclImporter.encodeTime(expires));
            replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(token)));
        }

        Map<String, List<String>> imported = new TreeMap<>();
        for (AclToken token : AclTables.tokens(replayer.finish())) {
            imported.put(token.accessorId(), List.of(token.createTime(), token.expirationTime()));
        }
        assertThat(skipped).isEmpty();
        assertThat(imported).isEqualTo(expected);
    }

    @Test
    void tokenWithZeroExpirationTimeNeverExpires() throws IOException {
        for (String time : List.of("0001-01-01T00:00:00Z", "1970-01-01T00:00:00Z")) {
            var token = Map.of("AccessorID", time, "SecretID", time, "ExpirationTime", AclImporter.encodeTime(time));
            replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(token)));
        }

        assertThat(AclTables.tokens(replayer.finish()))
                .extracting(AclToken::expirationTime)
                .containsExactly("");
    }

    @ParameterizedTest
    @ValueSource(strings = {"Output", "Notes"})
    void importsCheckWithInvalidUtf8(String field) throws IOException {
        var check = Map.of("Node", "n", "CheckID", "c", "Status", "critical", field, new byte[] {(byte) 0xa9, 'x'});
        replay(MessageType.REGISTER, Map.of("Node", "n", "Address", "10.0.0.1", "Check", check));

        assertThat(CatalogTable.checksOn(replayer.finish(), "n"))
                .extracting(imported -> imported.output() + imported.notes())
                .containsExactly("\uFFFDx");
        assertThat(skipped).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void failsUntilEveryKeyWithInvalidUtf8IsDeleted(boolean inTxn) throws IOException {
        byte[] first = {'a', '/', (byte) 0xe8};
        byte[] second = {'a', '/', (byte) 0xe9};
        replayKv(inTxn, "set", Map.of("Key", first));
        replayKv(inTxn, "set", Map.of("Key", second));
        // In UTF-16, this character ends with the surrogate that escapes the byte 0xe9.
        replayKv(inTxn, "set", Map.of("Key", "\uFFFD📩"));
        replayKv(inTxn, "delete", Map.of("Key", first));
        assertThatThrownBy(replayer::finish).hasMessageContaining("(1 in total): /v1/kv/a/%E9. Rename");

        replayKv(inTxn, "delete-tree", Map.of("Key", "a/"));

        State state = replayer.finish();
        assertThat(state.table(KvTable.PAIRS).rows()).containsOnlyKeys("\uFFFD📩");
        assertThat(state.table(KvTable.TOMBSTONES).rows().keySet()).isSubsetOf("a/");
        assertThat(skipped).isEmpty();
    }

    /** With raft_logstore.verification, Consul's leader appends a checkpoint at each interval. */
    @Test
    void skipsCheckpointOfLogVerification() throws IOException {
        byte[] command = HexFormat.of().parseHex("a9c0");
        byte[] extensions = HexFormat.of().parseHex("03a59203d6f9d1af" + "01".repeat(16));
        MessageBufferPacker packer = MessagePack.newDefaultBufferPacker();
        ConsulExport.pack(packer, Map.of("Index", 1, "Data", command, "Extensions", extensions));

        RaftEntry entry = RaftEntry.of(packer.toByteArray());
        replayer.accept(entry.index(), entry.data());

        assertThat(entry.chunk()).isNull();
        assertThat(skipped).containsOnlyKeys("rows of type Unknown(41)");
    }

    /** A restore keeps the time between the state's time and each deadline. */
    @Test
    void leavesSessionsAndTokensTheirWholeRemainingTime() throws IOException {
        replay(MessageType.REGISTER, Map.of("Node", "n", "Address", "10.0.0.1"));
        var session = Map.of("ID", FIRST_SESSION, "Node", "n", "TTL", "10s");
        replay(MessageType.SESSION, Map.of("Op", "create", "Session", session));
        Instant expires = Instant.now().plusSeconds(3600);
        byte[] time = AclImporter.encodeTime(expires.toString());
        var token = Map.of("AccessorID", "a", "SecretID", "s", "ExpirationTime", time);
        replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(token)));

        State state = replayer.finish();

        assertThat(state.get(SessionTable.SESSIONS, FIRST_SESSION).deadline() - state.time())
                .isEqualTo(10_000L * SessionEndpoint.GRACE_TTLS);
        assertThat(AclTables.nextDeadline(state).orElseThrow() - state.time())
                .isBetween(Instant.now().until(expires).toMillis(), 3_600_000L);
    }

    @Test
    void transactionDeletesNodeByNameAsConsulDid() throws IOException {
        String id = "11111111-2222-3333-4444-555555555555";
        replay(MessageType.REGISTER, Map.of("Node", "named", "Address", "10.0.0.1"));
        replay(MessageType.REGISTER, Map.of("Node", "other", "ID", id, "Address", "10.0.0.2"));
        var delete = Map.of("Verb", "delete", "Node", Map.of("Node", "named", "ID", id));

        replay(MessageType.TXN, Map.of("Ops", List.of(Map.of("Node", delete))));

        assertThat(replayer.finish().table(CatalogTable.NODES).rows()).containsOnlyKeys("other");
    }

    private static String timeAfter(String start, Random random) {
        return Instant.parse(start).plusNanos(random.nextLong(1L << 58)).toString();
    }

    @Test
    void appliesUpdatesAndDeletionsOfLegacyApi() throws IOException {
        String write = "key \"\" { policy = \"write\" }";
        for (String secret : List.of("kept", "narrowed", "revoked")) {
            replayLegacy("set", secret, write);
            // The leader upgrades a new legacy token by giving it an AccessorID.
            Map<String, Object> upgraded = Map.of(
                    "AccessorID",
                    "id-" + secret,
                    "SecretID",
                    secret,
                    "Type",
                    "client",
                    "Rules",
                    write,
                    "CreateTime",
                    AclImporter.encodeTime("2020-01-01T00:00:00Z"));
            replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(upgraded)));
        }
        replayLegacy("set", "narrowed", write + " key \"a\" { policy = \"deny\" }");
        replayLegacy("delete", "revoked", "");
        replayLegacy("delete", "unknown", "");

        State state = replayer.finish();
        assertThat(AclTables.tokens(state)).extracting(AclToken::accessorId).containsExactly("id-kept", "id-narrowed");
        var resolver = new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), Clock.SYSTEM);
        assertThat(resolver.resolve(state, "kept").allows(Permission.write(Resource.KEY, "a/1")))
                .isTrue();
        var narrowed = resolver.resolve(state, "narrowed");
        assertThat(narrowed.allows(Permission.write(Resource.KEY, "a/1"))).isFalse();
        assertThat(narrowed.allows(Permission.write(Resource.KEY, "b"))).isTrue();
    }

    @Test
    void ignoresUpgradeOfLegacyTokenThatChangedMeanwhile() throws IOException {
        for (String secret : List.of("kept", "updated", "revoked")) {
            replayLegacy("set", secret, "");
        }
        replayLegacy("set", "updated", "");
        replayLegacy("delete", "revoked", "");
        replayUpgrade("id-kept", "kept", 1);
        replayUpgrade("id-rejected", "updated", 2);
        replayUpgrade("id-revoked", "revoked", 3);
        replayUpgrade("id-updated", "updated", 4);

        assertThat(AclTables.tokens(replayer.finish()))
                .extracting(AclToken::accessorId)
                .containsExactly("id-kept", "id-updated");
    }

    @Test
    void revokesLegacyTokenThatWasUpgradedAfterSnapshot() throws IOException {
        var rowOfSnapshot = Map.of("AccessorID", "", "SecretID", "revoked", "Type", "client");
        replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(rowOfSnapshot)));
        replayUpgrade("id-revoked", "revoked", 1);
        replayLegacy("delete", "revoked", "");

        assertThat(AclTables.tokens(replayer.finish())).isEmpty();
    }

    @Test
    void importsLegacyTokensWithoutAccessorId() throws IOException {
        List<String> secrets = List.of("first", "second", "upgraded", "anonymous");
        for (String secret : secrets) {
            String rules = "key \"%s\" { policy = \"write\" }".formatted(secret);
            var rowOfSnapshot = Map.of("AccessorID", "", "SecretID", secret, "Type", "client", "Rules", rules);
            replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(rowOfSnapshot)));
        }
        replayUpgrade("id-upgraded", "upgraded", 3);

        State state = replayer.finish();
        var resolver = new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), Clock.SYSTEM);
        Map.of("first", "first", "second", "second", "", "anonymous")
                .forEach((secret, key) -> assertThat(secrets)
                        .filteredOn(
                                each -> resolver.resolve(state, secret).allows(Permission.write(Resource.KEY, each)))
                        .containsExactly(key));
        assertThat(AclTables.tokens(state))
                .extracting(AclToken::accessorId)
                .hasSize(4)
                .contains("id-upgraded");
        assertThat(state.table(AclTables.POLICIES).rows()).hasSize(3);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void ignoresCaseOfSessionInLockAndQuery(boolean inTxn) throws IOException {
        String session = "abcdef01-2222-3333-4444-555555555555";
        String uppercase = "ABCDEF01-2222-3333-4444-555555555555";
        replayLockByAgent("n", session);
        replayKv(inTxn, "lock", Map.of("Key", "upper", "Session", uppercase));
        var query = Map.of("ID", "q", "Session", uppercase, "Service", Map.of("Service", "web"));
        replay(MessageType.PREPARED_QUERY, Map.of("Op", "create", "Query", query));

        State state = replayer.finish();
        assertThat(state.table(KvTable.PAIRS).rows().values())
                .extracting(pair -> pair.key() + " " + pair.session())
                .containsExactly("k " + session, "upper " + session);
        assertThat(state.table(QueryTable.QUERIES).rows().values())
                .extracting(each -> each.session())
                .containsExactly(session);
    }

    @Test
    void ignoresCaseOfIds() throws IOException {
        var role = Map.of("ID", "R", "Name", "role", "Policies", List.of(Map.of("ID", "P")));
        var kept = Map.of("AccessorID", "a", "SecretID", "kept", "Roles", List.of(Map.of("ID", "R")));
        var revoked = Map.of("AccessorID", "B", "SecretID", "revoked");
        var policy = Map.of("ID", "p", "Name", "admin", "Rules", "acl = \"write\"");
        replay(MessageType.ACL_POLICY, Map.of("Policies", List.of(policy, Map.of("ID", "q", "Name", "deleted"))));
        replay(MessageType.ACL_ROLE, Map.of("Roles", List.of(role)));
        replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(kept, revoked)));
        replay(MessageType.ACL_TOKEN_DELETE, Map.of("TokenIDs", List.of("B")));
        replay(MessageType.ACL_POLICY_DELETE, Map.of("PolicyIDs", List.of("Q")));
        replayLockByAgent("n", "s");
        replay(MessageType.SESSION, Map.of("Op", "destroy", "Session", Map.of("ID", "S")));
        replay(
                MessageType.PREPARED_QUERY,
                Map.of("Op", "create", "Query", Map.of("ID", "q", "Service", Map.of("Service", "web"))));
        replay(
                MessageType.PREPARED_QUERY,
                Map.of("Op", "update", "Query", Map.of("ID", "Q", "Service", Map.of("Service", "api"))));
        assertThat(replayer.finish().table(QueryTable.QUERIES).rows().values())
                .extracting(query -> query.id() + " " + query.service().service())
                .containsExactly("q api");
        replay(MessageType.PREPARED_QUERY, Map.of("Op", "delete", "Query", Map.of("ID", "Q")));

        State state = replayer.finish();
        assertThat(AclTables.tokens(state)).extracting(AclToken::secretId).containsExactly("kept");
        assertThat(state.table(AclTables.POLICIES).rows()).containsOnlyKeys("p");
        assertThat(state.table(SessionTable.SESSIONS).rows()).isEmpty();
        assertThat(state.table(QueryTable.QUERIES).rows()).isEmpty();
        var resolver = new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), Clock.SYSTEM);
        assertThat(resolver.resolve(state, "kept").allows(Permission.write(Resource.ACL, "")))
                .isTrue();
    }

    @Test
    void ignoresRulesOfLegacyManagementToken() throws IOException {
        var token = Map.of("AccessorID", "a", "SecretID", "s", "Type", "management", "Rules", "key \"a\" {");
        replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(token)));

        assertThat(AclTables.tokens(replayer.finish()).getFirst().grants().policies())
                .extracting(AclGrants.Link::id)
                .containsExactly(AclTables.MANAGEMENT);
    }

    @Test
    void appliesCheckCasAfterAddressChange() throws IOException {
        var check = Map.of("Node", "n", "CheckID", "c", "Status", "passing");
        replay(MessageType.REGISTER, Map.of("Node", "n", "Address", "10.0.0.1", "Check", check));
        var failed = Map.of("Node", "n", "CheckID", "c", "Status", "critical", "ModifyIndex", index);
        replay(MessageType.REGISTER, Map.of("Node", "n", "Address", "10.0.0.2"));
        replay(MessageType.TXN, Map.of("Ops", List.of(Map.of("Check", Map.of("Verb", "cas", "Check", failed)))));

        assertThat(CatalogTable.checksOn(replayer.finish(), "n"))
                .singleElement()
                .matches(HealthCheck::isCritical);
    }

    @ParameterizedTest
    @ValueSource(strings = {"Peer", "SamenessGroup"})
    void importsQueryOnlyIfItsLastVersionIsLocal(String field) throws IOException {
        replayQuery("create", "to-peer", Map.of("Service", "db", field, ""));
        replayQuery("update", "to-peer", Map.of("Service", "db", field, "production"));
        replayQuery("create", "to-local", Map.of("Service", "db", field, "production"));
        replayQuery("update", "to-local", Map.of("Service", "db", field, ""));

        assertThat(replayer.finish().table(QueryTable.QUERIES).rows()).containsOnlyKeys("to-local");
        assertThat(skipped.values()).containsExactly(2);
    }

    @Test
    void removesAndCountsFailoverToPeer() throws IOException {
        var targets = List.of(Map.of("Peer", "production"), Map.of("Datacenter", "dc2"));
        replayQuery("create", "q", Map.of("Service", "db", "Failover", Map.of("Targets", targets)));

        assertThat(replayer.finish().table(QueryTable.QUERIES).rows().values())
                .flatExtracting(query -> query.service().failover().targets())
                .containsExactly(new PreparedQuery.FailoverTarget("dc2"));
        assertThat(skipped.keySet()).singleElement().asString().startsWith("failover targets");
    }

    @Test
    void importsDefaultPortAndCountsOtherPorts() throws IOException {
        var ports = List.of(Map.of("Port", 9090), Map.of("Port", 8080, "Default", true));
        var service = Map.of("ID", "api", "Service", "api", "Ports", ports);
        replay(MessageType.REGISTER, Map.of("Node", "n", "Address", "10.0.0.1", "Service", service));

        assertThat(CatalogTable.instancesOn(replayer.finish(), "n"))
                .extracting(instance -> instance.service().port())
                .containsExactly(8080);
        assertThat(skipped).containsOnlyKeys("additional ports of services");
    }

    @Test
    void warnsAboutEachObjectThatWorksDifferently() throws IOException {
        var readOnly = Map.of("ID", AclTables.READ_ONLY.id(), "Name", "read-only", "Rules", "keyring = \"read\"");
        replay(MessageType.ACL_POLICY, Map.of("Policies", List.of(readOnly)));
        var templates = List.of(Map.of("TemplateName", "builtin/dns"), Map.of("TemplateName", "builtin/api-gateway"));
        var role = Map.of("ID", "r", "Name", "r", "TemplatedPolicies", templates, "Policies", List.of(readOnly));
        replay(MessageType.ACL_ROLE, Map.of("Roles", List.of(role)));
        replayQuery("create", "mesh", Map.of("Service", "db", "Connect", true));
        replayQuery("create", "plain", Map.of("Service", "${match(1)}"));
        replayQuery("create", "sum", Map.of("Service", "${match(1 + 1)}"));
        var check = Map.of("Node", "n", "CheckID", "c", "Status", "passing", "Definition", Map.of("SessionName", "s"));
        replay(MessageType.REGISTER, Map.of("Node", "n", "Address", "10.0.0.1", "Check", check));

        assertThat(ImportWarnings.of(replayer.finish()))
                .satisfiesExactly(
                        text -> assertThat(text).contains("role r", "builtin/api-gateway"),
                        text -> assertThat(text).contains("role r", "gossip keys"),
                        text -> assertThat(text).contains("\"mesh-\"", "service mesh"),
                        text -> assertThat(text).contains("\"sum-\"", "unknown variable"),
                        text -> assertThat(text).contains("check c on node n stays passing"));
    }

    private void replayQuery(String op, String name, Map<String, ?> service) throws IOException {
        var template = Map.of("Type", "name_prefix_match");
        var query = Map.of("ID", name, "Name", name + "-", "Template", template, "Service", service);
        replay(MessageType.PREPARED_QUERY, Map.of("Op", op, "Query", query));
    }

    private void replayUpgrade(String id, String secret, long modifyIndex) throws IOException {
        var token = Map.of("AccessorID", id, "SecretID", secret, "ModifyIndex", modifyIndex);
        replay(MessageType.ACL_TOKEN, Map.of("CAS", true, "Tokens", List.of(token)));
    }

    private void replayLegacy(String op, String secret, String rules) throws IOException {
        var token = Map.of("ID", secret, "Name", "app", "Type", "client", "Rules", rules);
        replay(MessageType.ACL, Map.of("Op", op, "ACL", token));
    }

    @ParameterizedTest
    @ValueSource(strings = {"Namespace", "Partition", "PeerName"})
    void skipsCommandsOutsideDefaultScope(String scope) throws IOException {
        replay(MessageType.REGISTER, Map.of("Node", "local", "Address", "10.0.0.1", scope, ""));
        replay(MessageType.KVS, Map.of("Op", "set", "DirEnt", Map.of("Key", "local")));

        replay(MessageType.REGISTER, Map.of("Node", "other", "Address", "10.0.0.2", scope, "x"));
        var service = Map.of("ID", "web", "Service", "web", scope, "x");
        replay(MessageType.REGISTER, Map.of("Node", "local", "Address", "10.0.0.1", "Service", service));
        replay(MessageType.DEREGISTER, Map.of("Node", "local", scope, "x"));
        replay(MessageType.KVS, Map.of("Op", "delete", "DirEnt", Map.of("Key", "local", scope, "x")));
        var other = Map.of("KV", Map.of("Verb", "set", "DirEnt", Map.of("Key", "x", scope, "x")));
        var local = Map.of("KV", Map.of("Verb", "set", "DirEnt", Map.of("Key", "txn")));
        replay(MessageType.TXN, Map.of("Ops", List.of(other, local)));
        var token = Map.of("AccessorID", "a", "SecretID", "s", scope, "x");
        replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(token)));

        State state = replayer.finish();
        assertThat(state.table(CatalogTable.NODES).rows()).containsOnlyKeys("local");
        assertThat(state.table(CatalogTable.INSTANCES).rows()).isEmpty();
        assertThat(state.table(KvTable.PAIRS).rows()).containsOnlyKeys("local", "txn");
        assertThat(AclTables.tokens(state)).isEmpty();
        assertThat(skipped.values()).containsExactly(6);
    }

    /** Consul resets the lock index in such a write, and therefore advances the ModifyIndex. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void appliesCasAfterUnchangedWriteToLockedKey(boolean inTxn) throws IOException {
        String session = FIRST_SESSION;
        replay(MessageType.REGISTER, Map.of("Node", "n", "Address", "10.0.0.1"));
        replay(MessageType.SESSION, Map.of("Op", "create", "Session", Map.of("ID", session, "Node", "n", "TTL", "")));
        replayKv(inTxn, "lock", Map.of("Key", "k", "Value", "old", "Session", session));
        replayKv(inTxn, "set", Map.of("Key", "k", "Value", "old"));
        long modifyIndex = index;
        replayKv(inTxn, "set", Map.of("Key", "k", "Value", "old"));
        replayKv(inTxn, "cas", Map.of("Key", "k", "Value", "new", "ModifyIndex", modifyIndex));

        KvPair pair = KvTable.get(replayer.finish(), "k");
        assertThat(pair.value()).asString().isEqualTo("new");
        assertThat(pair.session()).isEqualTo(session);
    }

    @Test
    void grantsLockAgainAfterHoldersNodeIsRenamed() throws IOException {
        String second = "22222222-2222-3333-4444-555555555555";
        replayLockByAgent("old", FIRST_SESSION);
        replayAgent("old");
        assertThat(KvTable.get(replayer.finish(), "k").session()).isEqualTo(FIRST_SESSION);

        replayLockByAgent("new", second);

        State state = replayer.finish();
        assertThat(state.table(SessionTable.SESSIONS).rows()).containsOnlyKeys(second);
        assertThat(KvTable.get(state, "k").session()).isEqualTo(second);
    }

    private void replayLockByAgent(String node, String session) throws IOException {
        replayAgent(node);
        replay(MessageType.SESSION, Map.of("Op", "create", "Session", Map.of("ID", session, "Node", node, "TTL", "")));
        replayKv(false, "lock", Map.of("Key", "k", "Session", session));
    }

    /** Registers a name for an agent that always has the same node ID. */
    private void replayAgent(String node) throws IOException {
        String id = "aaaaaaaa-2222-3333-4444-555555555555";
        var check = Map.of("Node", node, "CheckID", "serfHealth", "Status", "passing");
        replay(MessageType.REGISTER, Map.of("ID", id, "Node", node, "Address", "10.0.0.1", "Check", check));
    }

    private void replayKv(boolean inTxn, String verb, Map<String, ?> entry) throws IOException {
        if (inTxn) {
            var step = Map.of("KV", Map.of("Verb", verb, "DirEnt", entry));
            replay(MessageType.TXN, Map.of("Ops", List.of(step)));
        } else {
            replay(MessageType.KVS, Map.of("Op", verb, "DirEnt", entry));
        }
    }

    /** Appends a command to the log. */
    private void replay(MessageType type, Map<String, ?> request) throws IOException {
        try (MessageBufferPacker out = MessagePack.newDefaultBufferPacker()) {
            out.packInt(type.ordinal());
            ConsulExport.pack(out, request);
            replayer.accept(++index, out.toByteArray());
        }
    }
}
