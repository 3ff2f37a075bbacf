package registry.agent.gossip.member;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import registry.api.json.Json;
import registry.common.identity.MembershipView.State;
import tools.jackson.databind.node.ObjectNode;

/** A factory of member records for tests. */
public final class TestRecords {
    private TestRecords() {}

    /** Returns the record of a live server whose node ID and process ID derive from its name. */
    public static MemberRecord member(String name, String address, int port) {
        return new MemberRecord(
                "id-" + name,
                name,
                address,
                port,
                true,
                8300,
                new TreeMap<>(),
                new TreeMap<>(),
                UUID.nameUUIDFromBytes(name.getBytes(UTF_8)),
                1,
                0,
                State.ALIVE,
                0);
    }

    /** Returns a copy of a record with the given JSON fields replaced. */
    public static MemberRecord forge(MemberRecord record, Map<String, ?> fields) {
        var tree = (ObjectNode) Json.tree(Json.write(record));
        fields.forEach((name, value) -> {
            assertThat(tree.has(name)).as("field %s", name).isTrue();
            tree.set(name, Json.tree(Json.write(value)));
        });
        return Json.read(Json.write(tree), MemberRecord.class);
    }
}
