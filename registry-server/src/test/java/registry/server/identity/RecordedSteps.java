package registry.server.identity;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The operator's actions in an {@link IdentitySimulation}, as the steps that {@code dev/test/replay-identity.py}
 * performs on real processes. That script documents the format.
 */
final class RecordedSteps {
    private final IdentitySimulation world;
    private final List<String> lines = new ArrayList<>();
    private List<String> dns = List.of();
    private List<SimulatedHost> partitioned = List.of();

    RecordedSteps(IdentitySimulation world) {
        this.world = world;
    }

    /** Records a step, after any changes to the network that have preceded it. */
    void add(String step, Object... arguments) {
        if (!world.dns.equals(dns)) {
            dns = world.dns;
            append("dns", dns);
        }
        List<SimulatedHost> side =
                world.hosts.stream().filter(host -> host.side == 1).toList();
        if (!side.equals(partitioned)) {
            partitioned = side;
            append("partition", side);
        }
        append(step, arguments);
    }

    private void append(String step, Object... arguments) {
        lines.add(Stream.concat(Stream.of(step), Stream.of(arguments).map(this::format))
                .collect(Collectors.joining(" ")));
    }

    private String format(Object argument) {
        return switch (argument) {
            case SimulatedHost host -> "h" + (world.hosts.indexOf(host) + 1);
            case List<?> list when list.isEmpty() -> "-";
            case List<?> list -> list.stream().map(this::format).collect(Collectors.joining(","));
            default -> argument.toString().replace(":" + SimulatedGossip.RPC_PORT, "");
        };
    }

    List<String> lines() {
        return List.copyOf(lines);
    }
}
