package registry.server.fsm;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import registry.server.acl.AclFeature;
import registry.server.authmethod.AuthMethodFeature;
import registry.server.autopilot.AutopilotFeature;
import registry.server.catalog.CatalogFeature;
import registry.server.dedup.DedupFeature;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.health.HealthFeature;
import registry.server.health.summary.HealthSummaryFeature;
import registry.server.kv.KvFeature;
import registry.server.members.MemberHealthFeature;
import registry.server.operator.OperatorFeature;
import registry.server.preparedquery.QueryFeature;
import registry.server.session.SessionFeature;
import registry.server.snapshot.SnapshotFeature;
import registry.server.txn.TxnFeature;
import registry.server.upgrade.UpgradeFeature;

/**
 * The registry of all features. The server's tables, commands, endpoints and leader tasks are collected from these
 * features.
 */
public final class Features {
    /** All features. Leader tasks run in this order. */
    public static final List<Feature> ALL = List.of(
            new MemberHealthFeature(),
            new CatalogFeature(),
            new HealthFeature(),
            new KvFeature(),
            new SessionFeature(),
            new QueryFeature(),
            new TxnFeature(),
            new DedupFeature(),
            new SnapshotFeature(),
            new AutopilotFeature(),
            new OperatorFeature(),
            new UpgradeFeature(),
            new AclFeature(),
            new AuthMethodFeature(),
            new HealthSummaryFeature());

    /** The highest feature level that this build supports. */
    public static final int SUPPORTED_LEVEL =
            ALL.stream().mapToInt(Feature::featureLevel).max().orElseThrow();

    private Features() {}

    public static List<TableSpec<?>> tables() {
        return collect(Feature::tables);
    }

    public static List<CommandType<?>> commands() {
        return collect(Feature::commands);
    }

    public static List<EndpointSpec<?>> endpoints() {
        return collect(Feature::endpoints);
    }

    /** Creates the leader tasks of all features. */
    public static List<LeaderTask> leaderTasks(ServerContext server) {
        return collect(feature -> feature.leaderTasks(server));
    }

    private static <T> List<T> collect(Function<Feature, List<T>> declarations) {
        List<T> all = new ArrayList<>();
        for (Feature feature : ALL) {
            all.addAll(declarations.apply(feature));
        }
        return List.copyOf(all);
    }
}
