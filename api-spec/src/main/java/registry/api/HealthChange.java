package registry.api;

import java.time.Instant;
import registry.api.json.Strings;

/**
 * A change in the health of the cluster: of a check, or of a service instance that was registered
 * or deregistered, whose {@code checkId} is empty. The check serfHealth stands for its node.
 *
 * @param id unique; later changes have larger ones
 * @param time by the clock of the agent that saw it
 * @param from status before, empty when it was not there
 * @param to status after, empty when it is gone
 * @param output first line of the output that came with it; of a maintenance its reason
 */
public record HealthChange(
        String id,
        Instant time,
        String node,
        String checkId,
        String name,
        String serviceId,
        String serviceName,
        String from,
        String to,
        String output) {
    /** The {@code checkId} of an entry that records the election of {@code node} as Raft leader. */
    public static final String LEADER_ELECTION = "_leader_election";

    private static final int MAX_OUTPUT = 256;

    /** As much of an output as a history keeps: the first line, at most 256 characters. */
    public static String firstLine(String output) {
        String line = output.lines().findFirst().orElse("");
        return Strings.truncate(line, MAX_OUTPUT);
    }
}
