package registry.server.catalog;

import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.server.state.Op;
import registry.server.state.StateView;
import registry.server.state.Tx;

/** What changes the catalogue. */
public sealed interface CatalogOp extends Op<Boolean> {
    /**
     * Registers a node, and optionally a service and checks.
     *
     * @param byAgent whether the node's own agent sent the registration. A node that an agent
     *     creates gets a serfHealth check, so that the leader monitors it even if gossip does not
     *     know it.
     */
    record Register(CatalogRegistration registration, boolean byAgent) implements CatalogOp {
        public Register(CatalogRegistration registration) {
            this(registration, false);
        }

        /** Returns whether this op would create the node of an agent in {@code state}. */
        public boolean createsAgentNode(StateView state) {
            return byAgent
                    && !registration.id().isEmpty()
                    && CatalogTable.node(state, registration.node()) == null;
        }

        @Override
        public Boolean apply(Tx tx) {
            new CatalogChanges(tx)
                    .register(
                            createsAgentNode(tx)
                                    ? registration.with(SerfHealth.passing(registration.node()))
                                    : registration);
            return true;
        }
    }

    /**
     * Removes a node with its services and checks, an instance with its checks, or a check.
     * Removing an unknown one succeeds.
     */
    record Deregister(CatalogDeregistration target) implements CatalogOp {
        @Override
        public Boolean apply(Tx tx) {
            new CatalogChanges(tx).deregister(target);
            return true;
        }
    }

    /** Adds a leader election to the health history. */
    record RecordElection(String node, long term) implements CatalogOp {
        @Override
        public Boolean apply(Tx tx) {
            HealthHistoryTable.leaderElected(tx, node, term);
            return true;
        }
    }
}
