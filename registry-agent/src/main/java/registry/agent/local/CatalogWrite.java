package registry.agent.local;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;

/** One request that changes this node's catalog entries. */
sealed interface CatalogWrite {
    /** Returns the IDs of the checks that the request names. */
    List<String> checkIds();

    /** Returns whether the request registers or deregisters a service. */
    boolean changesService();

    /**
     * A registration.
     *
     * @param token the ACL token, or an empty string for the agent's token
     * @param updatesNode whether to overwrite the node. Otherwise, it is only created if missing.
     */
    record Register(
            String token,
            Node node,
            boolean updatesNode,
            @Nullable NodeService service,
            List<HealthCheck> checks) implements CatalogWrite {
        static Register ofNode(Node node) {
            return new Register("", node, true, null, List.of());
        }

        /** Returns the registration of one node check. */
        static Register ofCheck(Node node, HealthCheck check) {
            return new Register("", node, false, null, List.of(check));
        }

        @Override
        public List<String> checkIds() {
            return checks.stream().map(HealthCheck::checkId).toList();
        }

        @Override
        public boolean changesService() {
            return service != null;
        }
    }

    /** An update of a service's checks with the agent's token, after the service's own token was denied. */
    record Report(Node node, List<HealthCheck> checks) implements CatalogWrite {
        @Override
        public List<String> checkIds() {
            return checks.stream().map(HealthCheck::checkId).toList();
        }

        @Override
        public boolean changesService() {
            return false;
        }
    }

    /**
     * A deregistration with the agent's token, either of a service with its checks or of one check. The other ID is
     * empty.
     */
    record Deregister(String serviceId, String checkId) implements CatalogWrite {
        static Deregister ofService(String serviceId) {
            return new Deregister(serviceId, "");
        }

        static Deregister ofCheck(String checkId) {
            return new Deregister("", checkId);
        }

        @Override
        public List<String> checkIds() {
            return checkId.isEmpty() ? List.of() : List.of(checkId);
        }

        @Override
        public boolean changesService() {
            return !serviceId.isEmpty();
        }
    }
}
