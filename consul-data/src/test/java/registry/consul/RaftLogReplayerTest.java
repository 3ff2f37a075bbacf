package registry.consul;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.msgpack.core.MessageBufferPacker;
import org.msgpack.core.MessagePack;
import registry.api.AclToken;
import registry.server.acl.AclTables;
import registry.server.state.State;

/** Tests commands that the recorded Raft logs do not contain. */
class RaftLogReplayerTest {
    private final Map<String, Integer> skipped = new TreeMap<>();
    private final RaftLogReplayer replayer = new RaftLogReplayer(State.empty(), skipped);
    private long index;

    /** The binary form of about one time in 200 is also valid UTF-8. */
    @Test
    void importsTokensWithAnyCreationAndExpirationTime() throws IOException {
        var random = new Random(1);
        Map<String, List<String>> expected = new TreeMap<>();
        for (int i = 0; i < 2000; i++) {
            String id = "token-" + i;
            String created = timeAfter("2018-01-01T00:00:00Z", random);
            String expires = timeAfter("2200-01-01T00:00:00Z", random);
            expected.put(id, List.of(created, expires));
            Map<String, Object> token =
                    Map.of(
                            "AccessorID",
                            id,
                            "SecretID",
                            id,
                            "CreateTime",
                            AclImporter.encodeTime(created),
                            "ExpirationTime",
                            AclImporter.encodeTime(expires));
            replay(MessageType.ACL_TOKEN, Map.of("Tokens", List.of(token)));
        }

        Map<String, List<String>> imported = new TreeMap<>();
        for (AclToken token : AclTables.tokens(replayer.state())) {
            imported.put(token.accessorId(), List.of(token.createTime(), token.expirationTime()));
        }
        assertThat(skipped).isEmpty();
        assertThat(imported).isEqualTo(expected);
    }

    private static String timeAfter(String start, Random random) {
        return Instant.parse(start).plusNanos(random.nextLong(1L << 58)).toString();
    }

    /** Appends a command to the log. */
    private void replay(MessageType type, Map<String, ?> request) throws IOException {
        try (MessageBufferPacker out = MessagePack.newDefaultBufferPacker()) {
            out.packInt(type.ordinal());
            ConsulExport.pack(out, request);
            replayer.accept(++index, out.toByteArray());
        }
    }
}
