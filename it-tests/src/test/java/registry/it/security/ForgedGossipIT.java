package registry.it.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;
import registry.common.util.ByteArrays;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import tools.jackson.databind.JsonNode;

/** Sends forged gossip records to real agents. Gossip alone must not redirect or stop requests. */
final class ForgedGossipIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    /**
     * How long the cluster must keep working after it has received the forged records. If a forged record had any
     * effect, the effect would appear within this time.
     */
    private static final Duration OBSERVATION = Duration.ofSeconds(3);

    /** The encoded JGroups version, which the JGroups TCP transport expects from a peer. */
    private static final short JGROUPS_VERSION = 5 << 11 | 5 << 6 | 7;

    @Test
    void forgedServerRecordsDoNotCutOffClientAgent() throws Exception {
        AgentPorts serverPorts = AgentPorts.free();
        AgentPorts clientPorts = AgentPorts.free();
        try (AgentProcess server = AgentProcess.agent().ports(serverPorts).start();
                AgentProcess client = AgentProcess.agent()
                        .ports(clientPorts)
                        .with("node_name", "c1")
                        .with("server", false)
                        .without("bootstrap_expect")
                        .with("retry_join", List.of("127.0.0.1:" + serverPorts.gossip()))
                        .start()) {
            await().until(() -> writes(client));
            JsonNode self = server.getJson("/v1/agent/self");
            String nodeId = self.at("/Config/NodeID").asString();
            Map<String, String> metadata = Map.of(
                    "raft_id", self.at("/Stats/raft/raft_id").asString(),
                    "cluster_id", self.at("/Stats/raft/cluster_id").asString(),
                    "heap", "1 full");
            long farFuture =
                    System.currentTimeMillis() + Duration.ofDays(300_000).toMillis();
            List<Map<String, Object>> records = List.of(
                    serverRecord("n1", nodeId, serverPorts.gossip(), Long.MAX_VALUE, metadata),
                    serverRecord("n1", nodeId, 9, farFuture, metadata),
                    serverRecord("same-raft-id", UUID.randomUUID().toString(), 9, 1, metadata),
                    serverRecord(
                            "invented",
                            UUID.randomUUID().toString(),
                            9,
                            1,
                            Map.of("raft_id", "invented", "cluster_id", metadata.get("cluster_id"), "heap", "1 full")));

            try (Socket _ = send(records, clientPorts.gossip());
                    Socket _ = send(records, serverPorts.gossip())) {
                // Confirm that the message was accepted. Gossip is trusted for membership, so the
                // forged member appears.
                await().until(() ->
                        server.getJson("/v1/agent/members").toString().contains("invented"));
                await().during(OBSERVATION).atMost(TIMEOUT).untilAsserted(() -> {
                    assertThat(writes(client)).isTrue();
                    assertThat(server.getJson("/v1/operator/raft/configuration").path("Servers"))
                            .hasSize(1);
                });
            }
            client.kill();
            client.restart();
            await().until(() -> writes(client));
        }
    }

    private static boolean writes(AgentProcess agent) throws Exception {
        return agent.client()
                .put("/v1/kv/" + UUID.randomUUID(), new byte[1], TIMEOUT)
                .isOk();
    }

    /** Returns a forged gossip record for a server. The record advertises an RPC port on which no process listens. */
    private static Map<String, Object> serverRecord(
            String name, String nodeId, int gossipPort, long incarnation, Map<String, String> metadata) {
        var fields = new HashMap<String, Object>(Map.of(
                "ID", nodeId, "Name", name, "Address", "127.0.0.1", "Port", gossipPort, "Server", true, "RpcPort", 9));
        fields.putAll(Map.of(
                "Tags",
                Map.of("dc", "dc1"),
                "Metadata",
                metadata,
                "Via",
                UUID.randomUUID(),
                "Incarnation",
                incarnation,
                "Version",
                1,
                "State",
                "ALIVE",
                "Since",
                0));
        return fields;
    }

    private static Socket send(List<Map<String, Object>> records, int port) throws IOException {
        byte[] message =
                ByteArrays.of(1L, 1L, Json.write(Map.of("Members", records, "WantsTable", false, "UpMillis", 0)));
        var socket = new Socket("127.0.0.1", port);
        byte[] ownAddress = {4, 127, 0, 0, 1, 0, 8};
        socket.getOutputStream()
                .write(ByteArrays.of(
                        "bela".getBytes(UTF_8),
                        JGROUPS_VERSION,
                        (short) ownAddress.length,
                        ownAddress,
                        message.length,
                        message));
        return socket;
    }
}
