package registry.server.catalog;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthChange;
import registry.api.Node;
import registry.server.state.Deterministic;
import registry.server.state.Op;
import registry.server.state.StateView;
import registry.server.state.Tx;

/** A command that changes the catalog. */
public sealed interface CatalogOp extends Op<Boolean> {
    /**
     * A command that registers a node, and optionally a service and checks.
     *
     * @param byAgent whether the node's own agent sent the registration, or the leader on its behalf. If such a
     *     registration has a node ID and creates the node, a serfHealth check is added. That check makes the leader
     *     monitor the node even if the node is not a gossip member. {@link AgentNodes} has further rules for these
     *     registrations.
     */
    record Register(CatalogRegistration registration, boolean byAgent) implements CatalogOp {
        public Register(CatalogRegistration registration) {
            this(registration, false);
        }

        /** Returns a registration by the node's own agent, or by the leader on its behalf. */
        public static Register fromAgent(CatalogRegistration registration) {
            return new Register(registration, true);
        }

        /**
         * Returns whether this registration creates an agent's node, or takes over an external node for an agent. Both
         * require {@code node:write}. The node then gets a serfHealth check, which makes the leader monitor it even if
         * it is not a gossip member.
         */
        public boolean createsAgentNode(StateView state) {
            String node = registration.node();
            return byAgent
                    && !registration.id().isEmpty()
                    && !CatalogTable.hasSerfHealth(state, node)
                    && (!registration.skipNodeUpdate() || CatalogTable.node(state, node) == null);
        }

        /** Returns whether this registration gives an existing node the ID of another agent. */
        public boolean changesAgentId(StateView state) {
            Node node = CatalogTable.node(state, registration.node());
            return byAgent
                    && !registration.skipNodeUpdate()
                    && node != null
                    && !node.id().equalsIgnoreCase(registration.id());
        }

        @Override
        public Boolean apply(Tx tx) {
            if (byAgent) {
                new AgentNodes(tx).removePredecessor(registration);
            }
            CatalogRegistration complete =
                    createsAgentNode(tx) ? registration.with(SerfHealth.passing(registration.node())) : registration;
            if (byAgent) {
                new AgentNodes(tx).carryOver(complete);
            }
            new CatalogChanges(tx).register(complete);
            return true;
        }
    }

    /**
     * A command that removes a node with its services and checks, an instance with its checks, or a single check. It
     * succeeds even if the target does not exist.
     */
    record Deregister(CatalogDeregistration target) implements CatalogOp {
        @Override
        public Boolean apply(Tx tx) {
            new CatalogChanges(tx).deregister(target);
            return true;
        }
    }

    /** A command that records in the health history that there was no leader from {@code start} until now. */
    record RecordLeaderlessPeriod(Instant start) implements CatalogOp {
        @Override
        public Boolean apply(Tx tx) {
            HealthHistoryTable.recordLeaderlessPeriod(tx, start);
            return true;
        }
    }

    /** A command that adds a leader election to the health history. */
    record RecordElection(String node, long term) implements CatalogOp {
        @Override
        public Boolean apply(Tx tx) {
            HealthHistoryTable.recordElection(tx, node, term);
            return true;
        }
    }

    /**
     * A change of a service's state in the health summary.
     *
     * @param state see {@link registry.api.HealthChange#SERVICE_STATE}
     * @param time when the service entered the state
     * @param reason the explanation for people
     */
    @Deterministic
    record StateChange(
            String service,
            String state,
            Instant time,
            String reason,
            @JsonInclude(JsonInclude.Include.NON_NULL) HealthChange.@Nullable Code code) {}

    /** A command that adds changes of the services' states to the health history. */
    record RecordServiceStates(List<StateChange> changes) implements CatalogOp {
        @Override
        public Boolean apply(Tx tx) {
            changes.forEach(change -> HealthHistoryTable.recordServiceState(tx, change));
            return true;
        }
    }
}
