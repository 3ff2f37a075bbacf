package registry.agent;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.rpc.Credential;
import registry.rpc.transport.Transport;
import registry.server.Server;
import registry.server.ServerRoutes;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;
import registry.server.identity.ClusterConsensus;
import registry.server.raft.Consensus;
import registry.server.raft.RaftListener;
import registry.server.raft.RaftStorage;
import registry.server.raft.StateMachine;
import registry.server.storage.NodeStore;

/** A real single-server cluster with the node name {@code n1}. */
public final class SingleServer implements AutoCloseable {
    public final NodeStore store;
    public final Server server;
    private Transport transport;

    public SingleServer(Path dir, String nodeId, AclConfig acl) throws IOException {
        store = NodeStore.open(dir);
        var config = ServerConfig.of(dir, builder -> {
            builder.nodeName = "n1";
            builder.nodeId = nodeId;
            builder.address = "10.0.0.1";
            builder.options = ServerConfig.Options.of(options -> options.electionTimeoutMillis = 300);
            builder.acl = acl;
        });
        server = new Server(
                config,
                stateMachine -> start(config, stateMachine),
                new EmptyMembership(),
                Clock.SYSTEM,
                System.err::println);
    }

    private Consensus start(ServerConfig config, StateMachine stateMachine) {
        try {
            RaftStorage raftStorage = new RaftStorage(store, config.dataDir(), config.nodeId());
            transport = new Transport(raftStorage::clusterId, null);
            return new ClusterConsensus(
                    raftStorage,
                    config,
                    stateMachine,
                    transport,
                    new EmptyMembership(),
                    /* publisher= */ _ -> {},
                    new RaftListener() {});
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Creates a policy and a token that has it, and returns the token's secret. */
    public String createToken(String managementToken, String policy, String rules) {
        var operator = new Credential.Token(managementToken);
        server.write(ServerRoutes.find("PUT /v1/acl/policy"), operator, Map.of("Name", policy, "Rules", rules));
        var token = Map.of("Policies", List.of(Map.of("Name", policy)));
        return Json.tree(server.write(ServerRoutes.find("PUT /v1/acl/token"), operator, token)
                        .body())
                .path("SecretID")
                .asString();
    }

    @Override
    public void close() {
        server.close();
        transport.close();
        store.close();
    }
}
