package registry.agent.gossip.protocol;

import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;

/**
 * The logger of name conflicts between two other agents. No member table lists the duplicate, so its own warning never
 * reaches the health summary.
 *
 * <p>A conflict is logged only when the member is heard from after its duplicate. Otherwise the duplicate may be
 * replacing a member whose failure has not been detected yet. This class is not thread-safe.
 */
final class DuplicateLogger {
    private static final long LOG_INTERVAL_MILLIS = 60_000;

    private record Sighting(MemberRecord duplicate, long time, boolean isLogged) {}

    private final LocalNode node;

    /** The first duplicate in the current interval, by the process ID of the member. */
    private final Map<UUID, Sighting> sightings = new HashMap<>();

    DuplicateLogger(LocalNode node) {
        this.node = node;
    }

    /** Handles a message from an agent at another address that has the member's name or node ID. */
    void onDuplicate(MemberRecord member, MemberRecord duplicate) {
        long now = node.clock.now();
        sightings.values().removeIf(sighting -> now - sighting.time >= LOG_INTERVAL_MILLIS);
        sightings.putIfAbsent(member.process(), new Sighting(duplicate, now, /* isLogged= */ false));
    }

    void onAlive(MemberRecord member) {
        Sighting sighting = sightings.get(member.process());
        if (sighting == null || sighting.isLogged) {
            return;
        }
        MemberRecord duplicate = sighting.duplicate;
        sightings.put(member.process(), new Sighting(duplicate, sighting.time, /* isLogged= */ true));
        node.log(
                Level.WARN,
                "node name conflict; two agents have the same name or node ID, so stop the old "
                        + "or copied one: node=%s member_address=%s:%d other_address=%s:%d",
                member.name(),
                member.address(),
                member.port(),
                duplicate.address(),
                duplicate.port());
    }
}
