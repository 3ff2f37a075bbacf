package registry.cli.health;

import java.util.List;
import registry.api.HealthSummary.State;
import tools.jackson.databind.node.ObjectNode;

/** The result of {@code registry why} for one service or node. */
interface Diagnosis {
    /** Returns the state that determines the exit code. */
    State state();

    List<Line> lines();

    /** Returns the fields of the JSON output that are specific to the service or node. */
    ObjectNode toJson();
}
