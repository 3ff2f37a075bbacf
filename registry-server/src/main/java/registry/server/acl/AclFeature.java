package registry.server.acl;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.AclPolicy;
import registry.api.AclToken;
import registry.common.identity.MembershipView;
import registry.common.task.Clock;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.rpc.Proposer;
import registry.server.state.ResultType;
import registry.server.state.State;
import registry.server.state.StateStore;

/** ACL tokens, policies and roles, and their replication from the primary datacenter. */
public final class AclFeature implements Feature {
    private static final Logger log = LoggerFactory.getLogger(AclFeature.class);

    /**
     * The period until the next election or restore. The initial management token is created only at its start, so that
     * an operator can delete the token.
     */
    private record Epoch(long term, long restoreIndex) {}

    @Override
    public int featureLevel() {
        return AclToken.AUTH_METHOD_LEVEL;
    }

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(
                TableSpec.hidden(AclTables.TOKENS, MemoryAccounting.untilFull()),
                TableSpec.hidden(AclTables.POLICIES, MemoryAccounting.untilFull()),
                TableSpec.hidden(AclTables.ROLES, MemoryAccounting.untilFull()),
                TableSpec.hidden(AclTables.NODES, MemoryAccounting.exempt()),
                TableSpec.hidden(ReplicatedAclTable.REPLICAS, MemoryAccounting.exempt()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(
                CommandType.of(30, AclOp.Initialize.class, ResultType.BOOLEAN),
                CommandType.of(31, AclOp.Bootstrap.class, ResultType.STRING),
                CommandType.of(32, AclOp.CreateToken.class, ResultType.STRING),
                CommandType.of(33, AclOp.UpdateToken.class, ResultType.STRING),
                CommandType.of(34, AclOp.DeleteTokens.class, ResultType.BOOLEAN),
                CommandType.of(35, AclOp.PutPolicy.class, ResultType.STRING),
                CommandType.of(36, AclOp.DeletePolicy.class, ResultType.BOOLEAN),
                CommandType.of(37, AclOp.PutRole.class, ResultType.STRING),
                CommandType.of(38, AclOp.DeleteRole.class, ResultType.BOOLEAN),
                CommandType.of(39, AclOp.BindNode.class, ResultType.BOOLEAN),
                CommandType.of(40, AclOp.Copy.class, ResultType.BOOLEAN));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(
                AclEndpoint.ROUTES,
                server -> new AclEndpoint(
                        server.requestProposer(),
                        server.config().acl(),
                        tokenResolver(server.config(), server.members(), server.clock()),
                        server.config().dataDir(),
                        server.consensus(),
                        () -> replicator(server),
                        server.clock())));
    }

    @Override
    public List<LeaderTask> leaderTasks(ServerContext server) {
        AclConfig config = server.config().acl();
        List<LeaderTask> tasks = new ArrayList<>();
        if (config.enabled()) {
            var initialized = new AtomicReference<>(new Epoch(0, 0));
            tasks.add(new LeaderTask("tokens", term -> {
                var epoch = new Epoch(term, server.store().restoreIndex());
                initialize(server, epoch.equals(initialized.get()) ? "" : config.initialManagement());
                initialized.set(epoch);
                return maintainTokens(server);
            }));
        }
        // Even without ACLs, the binding identifies the installation that owns a node.
        var binder = new NodeTokenBinder(server.store(), server.internalProposer(), server.members());
        tasks.add(new LeaderTask("nodes", binder::run));
        return tasks;
    }

    @Override
    public void stop(ServerContext server) {
        AclReplicator replicator = replicator(server);
        if (replicator != null) {
            replicator.close();
        }
    }

    /** Starts replicating ACLs from the primary datacenter. */
    public static void startReplication(ServerContext server, PrimaryDatacenter primary) {
        Supplier<AclReplicator> factory = () -> new AclReplicator(
                server.config().datacenter(),
                primary,
                server.store(),
                server.internalProposer(),
                server.consensus()::isReadyLeader,
                server.clock());
        server.components().get(AclReplicator.class, factory);
    }

    /** Returns the server's replicator, or null unless this is a secondary datacenter. */
    public static @Nullable AclReplicator replicator(ServerContext server) {
        return server.components().find(AclReplicator.class);
    }

    /**
     * Creates a resolver for stored tokens and node tokens. Each agent generates its own node token and announces the
     * token's digest in gossip. If gossip does not authenticate members, the node tokens of other agents have only the
     * permissions of the anonymous token.
     */
    public static StateTokenResolver tokenResolver(ServerConfig config, MembershipView members, Clock clock) {
        return new StateTokenResolver(
                config.datacenter(),
                config.acl().defaultPolicy(),
                digest -> members.all().stream()
                        .filter(peer -> peer.state() != MembershipView.State.LEFT)
                        .filter(peer -> digest.equals(peer.metadata().get(StateTokenResolver.NODE_METADATA_KEY)))
                        .map(peer -> new StateTokenResolver.Claim(
                                peer.name(),
                                peer.id(),
                                config.acl().trustsMembers() || peer.name().equals(config.nodeName())))
                        .toList(),
                clock);
    }

    /**
     * Creates the objects of {@link AclOp.Initialize} if they are missing.
     *
     * @param managementSecret the secret of the management token, or empty to create none
     */
    private static void initialize(ServerContext server, String managementSecret) {
        State before = server.store().current();
        if (AclTables.isInitialized(before, managementSecret)) {
            return;
        }
        if (!managementSecret.isEmpty()
                && !AclTables.isSecretInUse(before, managementSecret)
                && !before.table(AclTables.TOKENS).rows().isEmpty()) {
            log.warn("creating the missing token of acl.tokens.initial_management; to revoke it, "
                    + "remove that setting, restart the servers and delete the token");
        }
        server.internalProposer().propose(new AclRequestParser(server.clock()).initialize(managementSecret));
    }

    /**
     * Writes the built-in read-only policy if it is missing or outdated, and deletes expired tokens. Returns the delay
     * until this task should run again.
     */
    private static Duration maintainTokens(ServerContext server) {
        StateStore store = server.store();
        Proposer proposer = server.internalProposer();
        AclPolicy stored = store.current().get(AclTables.POLICIES, AclTables.READ_ONLY.id());
        AclPolicy readOnly = stored == null ? AclTables.READ_ONLY : AclTables.effective(stored);
        if (!readOnly.equals(stored)) {
            proposer.propose(new AclOp.PutPolicy(readOnly, true));
        }
        List<String> expired =
                AclTables.expiredTokenIds(store.current(), server.clusterTime().getAsLong());
        if (!expired.isEmpty()) {
            proposer.propose(new AclOp.DeleteTokens(expired));
            log.info("tokens expired: count={}", expired.size());
        }
        return LeaderTask.delayUntil(
                AclTables.nextDeadline(store.current()), server.clusterTime().getAsLong());
    }
}
