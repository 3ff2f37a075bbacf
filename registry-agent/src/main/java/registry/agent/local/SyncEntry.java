package registry.agent.local;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.NodeService;

/** The catalog entries of one {@linkplain LocalTables group}, with Raft indexes of 0. */
record SyncEntry(@Nullable NodeService service, List<HealthCheck> checks) {}
