package registry.consul;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.AclPolicy;
import registry.api.KvPair;
import registry.api.Node;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.DefaultPolicy;
import registry.server.TestServer;
import registry.server.acl.AclTables;
import registry.server.acl.ReplicatedAclTable;
import registry.server.catalog.CatalogTable;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.kv.KvTable;
import registry.server.snapshot.RestoreUploader;
import registry.server.state.Op;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tests reading and importing Consul's snapshots and data directories. After an import, the server must return the same
 * responses as Consul did. Corrupt, unrelated or oversized input must be rejected.
 */
class ConsulStateTest {
    private static final AclConfig ACLS_OMITTED =
            new AclConfig(false, /* omitted= */ true, DefaultPolicy.ALLOW, "", false, false);

    @TempDir
    private Path dir;

    private static void assertResponsesMatchConsul(String name, TestServer test) throws IOException {
        var responses = Map.of(
                "catalog_nodes", test.text("GET /v1/catalog/nodes", ""),
                "catalog_services", test.text("GET /v1/catalog/services", ""),
                "health_service_postgres", test.text("GET /v1/health/service/", "postgres"),
                "health_state_any", test.text("GET /v1/health/state/", "any"),
                "kv__recurse", test.text("GET /v1/kv/", "", "recurse"),
                "query", test.text("GET /v1/query", ""),
                "session_list", test.text("GET /v1/session/list", ""));
        for (Map.Entry<String, String> response : responses.entrySet()) {
            JsonNode actual =
                    ConsulFiles.comparable(Json.tree(response.getValue().getBytes(UTF_8)));
            assertThat((Object) actual)
                    .as(response.getKey())
                    .isEqualTo(ConsulFiles.recordedResponse(name, response.getKey()));
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "acl"})
    void importedArchiveMatchesConsulResponses(String name) throws Exception {
        try (var test = new TestServer(dir)) {
            test.put("before", "goes");
            ConsulFiles.restore(test, ConsulFiles.convert(ConsulFiles.archive(name)));
            assertResponsesMatchConsul(name, test);
            assertThat(test.text("GET /v1/kv/", "app/config/flags")).contains("\"Flags\":16210313421097356768");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "acl"})
    void importedDataDirectoryMatchesConsulResponses(String name) throws Exception {
        try (var test = new TestServer(dir)) {
            ConsulFiles.restore(test, ConsulFiles.convert(ConsulFiles.dataDir(name, dir)));
            assertResponsesMatchConsul(name, test);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "acl"})
    void detectsWhetherConsulUsedAcls(String name) throws Exception {
        for (Path from : List.of(ConsulFiles.archive(name), ConsulFiles.dataDir(name, dir))) {
            assertThat(ConsulState.open(from).usesAcls()).isEqualTo(name.equals("acl"));
        }
    }

    @Test
    void serverWithoutAclSettingRestoresOnlyBuiltInAclObjects() throws Exception {
        ConsulState.Imported full = ConsulFiles.convert(ConsulFiles.archive("acl"));
        ConsulState.Imported builtIn = changed(full, tx -> {
            full.state().table(AclTables.TOKENS).rows().keySet().stream()
                    .filter(id -> !id.equals(Authorizer.ANONYMOUS))
                    .forEach(id -> tx.delete(AclTables.TOKENS, id));
            full.state().table(AclTables.POLICIES).rows().keySet().stream()
                    .filter(id -> !id.equals(AclTables.MANAGEMENT))
                    .forEach(id -> tx.delete(AclTables.POLICIES, id));
            return AclTables.put(tx, AclTables.POLICIES, AclTables.READ_ONLY);
        });
        ConsulState.Imported withoutTokens =
                changed(builtIn, tx -> AclTables.put(tx, AclTables.POLICIES, AclPolicy.of("id", "app", "", "")));
        try (var test = new TestServer(dir, ACLS_OMITTED)) {
            State before = test.state();
            for (ConsulState.Imported rejected : List.of(full, withoutTokens)) {
                assertThatThrownBy(() -> ConsulFiles.restore(test, rejected))
                        .hasMessageContaining("acl.enabled is not set");
            }
            assertThat(test.state().table(KvTable.PAIRS).rows()).isEmpty();
            assertThat(test.state().featureLevel()).isEqualTo(before.featureLevel());

            ConsulFiles.restore(test, builtIn);

            assertThat(test.state().table(KvTable.PAIRS).rows()).hasSize(308);
            assertThat(test.state().table(AclTables.TOKENS).rows()).hasSize(1);
        }
    }

    @Test
    void serverWithoutAclSettingRestoresAclDataOnlyFromItsOwnCluster() throws Exception {
        byte[] saved;
        try (var test = new TestServer(dir)) {
            test.consensus.setClusterId("own");
            ConsulFiles.restore(test, ConsulFiles.convert(ConsulFiles.archive("acl")));
            saved = ConsulFiles.save(test);
        }
        try (var test = new TestServer(dir, ACLS_OMITTED)) {
            test.consensus.setClusterId("other");
            assertThatThrownBy(() -> restore(test, saved)).hasMessageContaining("acl.enabled is not set");

            test.consensus.setClusterId("own");
            restore(test, saved);

            assertThat(test.state().table(KvTable.PAIRS).rows()).hasSize(308);
        }
    }

    private static void restore(TestServer test, byte[] archive) throws IOException {
        new RestoreUploader(test.server, test.credential).run(new ByteArrayInputStream(archive));
    }

    private static ConsulState.Imported changed(ConsulState.Imported base, Op<?> change) {
        State state = base.state();
        return new ConsulState.Imported(
                base.info(), Fsm.after(state, state.index() + 1, state.time(), change), base.report());
    }

    @Test
    void importKeepsOrderOfModifyIndexes() throws Exception {
        for (Path from : List.of(ConsulFiles.archive("plain"), ConsulFiles.dataDir("plain", dir))) {
            try (var test = new TestServer(dir)) {
                ConsulState.Imported imported = ConsulFiles.convert(from);

                ConsulFiles.restore(test, imported);

                assertThat(keysByModifyIndex(test.state())).isEqualTo(keysByModifyIndex(imported.state()));
            }
        }
    }

    private static List<String> keysByModifyIndex(State state) {
        return KvTable.list(state, "").stream()
                .sorted(Comparator.comparingLong(KvPair::modifyIndex))
                .map(KvPair::key)
                .toList();
    }

    @Test
    void nodeWithoutCreateIndexGetsIndexOfSnapshot() throws IOException {
        var importer = new SnapshotImporter(42, "dc1", new HashMap<>());
        for (String node : List.of("{\"Node\":\"a\"}", "{\"Node\":\"b\",\"CreateIndex\":7}")) {
            importer.add(MessageType.REGISTER.ordinal(), Json.tree(node.getBytes(UTF_8)));
        }

        assertThat(importer.finish().table(CatalogTable.NODES).rows().values())
                .extracting(Node::createIndex)
                .containsExactly(42L, 7L);
    }

    @Test
    void importsFromRaftLogWithoutSnapshot() throws Exception {
        Path data = ConsulFiles.dataDir("plain", dir);
        try (var snapshots = Files.list(data.resolve("raft/snapshots"))) {
            for (Path snapshot : snapshots.toList()) {
                Files.delete(snapshot.resolve("state.bin"));
            }
        }
        try (var test = new TestServer(dir)) {
            ConsulFiles.restore(test, ConsulFiles.convert(data));
            assertResponsesMatchConsul("plain", test);
        }
    }

    @Test
    void importsTokensPoliciesAndRoles() throws Exception {
        for (Path from : List.of(ConsulFiles.archive("acl"), ConsulFiles.dataDir("acl", dir.resolve("c")))) {
            try (var test = new TestServer(
                    dir,
                    AclConfig.enabledWith(DefaultPolicy.DENY)
                            .withInitialManagement("root")
                            .withTrustedMembers(true))) {
                await().ignoreExceptions()
                        .until(() -> !test.text("GET /v1/acl/tokens", "", "token=root")
                                .isEmpty());
                ConsulState.Imported imported = ConsulFiles.convert(from);
                ConsulFiles.restore(test.as("root"), imported);
                assertThat(test.state().index(ReplicatedAclTable.IMPORTED)).isPositive();
                String management = "token=11111111-2222-4333-8444-555555555555";
                var key = test.get("GET /v1/kv/", "app/config/flags", management);
                assertThat(key.index())
                        .isEqualTo(Json.tree(key.body()).at("/0/ModifyIndex").asLong());
                for (var request : Map.of(
                                "tokens", "GET /v1/acl/tokens",
                                "policies", "GET /v1/acl/policies",
                                "roles", "GET /v1/acl/roles")
                        .entrySet()) {
                    String actual = test.text(request.getValue(), "", management);
                    assertThat(rows(ConsulFiles.comparable(Json.tree(actual.getBytes(UTF_8)))))
                            .as(request.getKey())
                            .containsExactlyInAnyOrderElementsOf(
                                    rows(ConsulFiles.recordedResponse("acl", request.getKey())));
                }
            }
        }
    }

    /**
     * Returns the rows of a list without {@code SecretID} and {@code Hash}. The registry computes the hash differently
     * from Consul.
     */
    private static List<JsonNode> rows(JsonNode list) {
        var rows = new ArrayList<JsonNode>();
        list.forEach(row -> rows.add(((ObjectNode) row).without(List.of("Hash", "SecretID"))));
        // Skip the initial management token, which comes from the test cluster's configuration.
        rows.removeIf(row -> row.path("Description").asString().startsWith("Initial"));
        // Skip the built-in policy that Consul added in 1.16. The test data was recorded with an older version.
        rows.removeIf(row -> row.path("Name").asString().startsWith("builtin/"));
        return rows;
    }

    @Test
    void reportCountsImportedRows() throws Exception {
        assertThat(ConsulFiles.convert(ConsulFiles.archive("plain")).report().text())
                .isEqualTo(
                        "Imported from Consul: keys: 308, nodes whose agents have not joined yet: 1, nodes without an agent: 1,"
                                + " prepared queries: 2, services: 3, sessions: 2");
        assertThat(ConsulFiles.convert(ConsulFiles.archive("acl")).report().text())
                .endsWith("sessions: 2, tokens: 4");
    }

    @Test
    void decodesRowsWithConsulFieldNames() throws Exception {
        List<String> lines = new ArrayList<>();
        ConsulState.open(ConsulFiles.archive("plain")).decode(line -> lines.add(line.toString()));
        assertThat(lines.getFirst()).startsWith("{\"Type\":\"SnapshotHeader\",\"Data\":{\"Version\":1,\"ID\":\"2-328-");
        assertThat(lines)
                .hasSize(339)
                .contains(
                        "{\"Type\":\"KVS\",\"Data\":{\"CreateIndex\":11,\"Flags\":0,\"Key\":\"app/bytes\",\"LockIndex\":0,"
                                + "\"ModifyIndex\":11,\"Session\":\"\",\"Value\":\"AAH//mJpbmFyeQo=\"}}");
    }

    /** Consul splits a write of more than 512 KiB, and a snapshot contains the chunks that have arrived. */
    @Test
    void readsSnapshotThatWasSavedDuringChunkedWrite() throws IOException {
        var state = new ByteArrayOutputStream();
        HexFormat hex = HexFormat.of();
        state.writeBytes(hex.parseHex("81a9" + hex.formatHex("LastIndex".getBytes(UTF_8)) + "01"));
        state.write(MessageType.CHUNKING.ordinal());
        state.writeBytes(hex.parseHex("81a8" + hex.formatHex("ChunkMap".getBytes(UTF_8))));
        state.writeBytes(hex.parseHex("81cfffffffffffffffff91c0"));

        List<String> rows = new ArrayList<>();
        StateFile.read(new ByteArrayInputStream(state.toByteArray()), (_, row, _) -> rows.add(row.toString()));

        assertThat(rows).containsExactly("{\"ChunkMap\":{\"18446744073709551615\":[null]}}");
    }

    @Test
    void rejectsLogThatCompletesChunkedWriteOfSnapshot() {
        var last = new RaftEntry(7, 1, RaftEntry.COMMAND, new byte[1], new RaftEntry.Chunk(1, 1, 2));

        assertThatThrownBy(() -> ConsulDataDir.command(last, new HashMap<>(), (_, _) -> {}))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("consul snapshot save");
    }

    private Path writeArchive(byte[] bytes) throws IOException {
        return Files.write(Files.createTempFile(dir, "changed", ".snap"), bytes);
    }

    @Test
    void rejectsTruncatedOrCorruptArchive() throws Exception {
        byte[] original = Files.readAllBytes(ConsulFiles.archive("plain"));
        for (int length : new int[] {600, original.length / 2, original.length - 1}) {
            Path truncated = writeArchive(Arrays.copyOf(original, length));
            assertThat(ConsulState.isAt(truncated)).isTrue();
            assertThatThrownBy(() -> ConsulState.open(truncated))
                    .hasMessageStartingWith("the Consul snapshot is truncated");
        }
        for (int offset = 400; offset < original.length - 8; offset += 401) {
            byte[] flipped = original.clone();
            flipped[offset] ^= 4;
            Path damaged = writeArchive(flipped);
            if (ConsulState.isAt(damaged)) {
                assertThatThrownBy(() -> ConsulState.open(damaged))
                        .as("byte %d", offset)
                        .isInstanceOf(IOException.class)
                        .hasMessageMatching("the Consul snapshot is (corrupt|truncated): .*|not a Consul snapshot: .*");
            }
        }
    }

    /** Simulates a manual edit: the gzip stream is valid, but the contents have changed. */
    @Test
    void detectsModifiedContentsByChecksum() throws Exception {
        byte[] tar;
        try (var in = new GZIPInputStream(Files.newInputStream(ConsulFiles.archive("plain")))) {
            tar = in.readAllBytes();
        }
        tar[4_000] ^= 1;
        var out = new ByteArrayOutputStream();
        try (var zipped = new GZIPOutputStream(out)) {
            zipped.write(tar);
        }
        Path edited = writeArchive(out.toByteArray());
        assertThatThrownBy(() -> ConsulState.open(edited))
                .hasMessage("the Consul snapshot is corrupt: the checksum of state.bin does not match");
    }

    @Test
    void rejectsUnrelatedTarArchive() {
        Path other = Path.of("src/test/resources/consul/plain-data-dir.tar.gz");
        assertThatThrownBy(() -> ConsulState.open(other))
                .hasMessageStartingWith("not a Consul snapshot: unexpected file \"");
    }

    @Test
    void rejectsStateThatExceedsHeap() throws Exception {
        ConsulState.requireEnoughHeap(100L << 20, 256L << 20);
        assertThatThrownBy(() -> ConsulState.requireEnoughHeap(200L << 20, 256L << 20))
                .hasMessageContaining("REGISTRY_HEAP=600m")
                .hasMessageEndingWith("REGISTRY_JAVA_OPTS=-Xmx600m");
    }

    /**
     * Other products, such as Nomad, use the same archive format. Their snapshots must be rejected based on the
     * contents of {@code state.bin}.
     */
    @Test
    void rejectsSnapshotOfAnotherProduct() {
        assertThatThrownBy(() -> StateFile.read(
                        new ByteArrayInputStream(new byte[] {(byte) 0x80, 1}), (type, value, bytes) -> {}))
                .hasMessageStartingWith("not a Consul snapshot");
    }
}
