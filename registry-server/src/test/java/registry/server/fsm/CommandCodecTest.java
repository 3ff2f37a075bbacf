package registry.server.fsm;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.rpc.RequestId;
import registry.server.dedup.DedupOp;
import registry.server.dedup.RejectOp;
import registry.server.feature.CommandType;
import registry.server.kv.KvOp;
import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.ResultType;
import registry.server.state.State;

class CommandCodecTest {
    private static KvOp.Write write(KvWrite.Verb verb, byte[] value, String session) {
        return new KvOp.Write(new KvWrite(verb, "k/é\uD83D\uDE00", value, -1, 7, session));
    }

    private static void assertRoundTrip(Op<?> op, byte[] command) {
        Op<?> read = CommandCodec.op(command);
        assertThat(read).hasSameClassAs(op);
        assertThat(CommandCodec.encode(read, 0, 0)).isEqualTo(CommandCodec.encode(op, 0, 0));
    }

    @ParameterizedTest
    @EnumSource
    void roundTripsKvWrite(KvWrite.Verb verb) {
        for (byte[] value : new byte[][] {null, {}, {0, -1, 'x'}}) {
            for (String session : new String[] {null, "", "s"}) {
                Op<?> op = write(verb, value, session);
                assertRoundTrip(op, CommandCodec.encode(op, 0, 0));
            }
        }
    }

    @Test
    void roundTripsDedupEnvelope() {
        for (String client : new String[] {"", "é\uD83D\uDE00", "c".repeat(200)}) {
            var id = new RequestId(client, Long.MAX_VALUE, -1);
            Op<?> op = new DedupOp<>(id, 3, write(KvWrite.Verb.CAS, new byte[] {-1, 0}, "s"), ResultType.BOOLEAN);
            byte[] command = CommandCodec.encode(op, 7, 0);
            assertRoundTrip(op, command);
            assertThat(CommandCodec.time(command)).isEqualTo(7);
            assertThat(CommandCodec.unreadable(command)).isEmpty();
            for (int length = 0; length < command.length; length++) {
                // The header check must not throw for a command that is truncated at any position.
                var _ = CommandCodec.unreadable(Arrays.copyOf(command, length));
            }
        }
        Op<Boolean> write = write(KvWrite.Verb.SET, null, null);
        byte[] unknown =
                CommandCodec.encode(new DedupOp<>(new RequestId("c", 1, 1), 0, write, ResultType.BOOLEAN), 0, 0);
        unknown[18 + 1 + 1 + 20] = 77;
        assertThat(CommandCodec.unreadable(unknown)).hasValue("unknown command type 77");
    }

    /**
     * {@code RetryFence} proposes {@code RejectOp} without checking the cluster's feature level, so every server must
     * be able to read it.
     */
    @Test
    void rejectOpNeedsOnlyBaseFeatureLevel() {
        assertThat(Features.commands())
                .filteredOn(type -> type.opClass().equals(RejectOp.class))
                .extracting(CommandType::featureLevel)
                .containsExactly(FeatureLevels.BASE);
        assertThat(FeatureLevels.declaredBy(RejectOp.class))
                .as("level of RejectOp's fields; map a newer error kind to a base kind before logging it")
                .isEqualTo(FeatureLevels.BASE);
        assertThat(RejectOp.of(ApiException.badRequest("invalid")).featureLevelIn(State.empty()))
                .isEqualTo(FeatureLevels.BASE);
    }

    @Test
    void commandCodeOfDocumentedExampleIsUnused() throws IOException {
        String page = Files.readString(Path.of("../docs/internals/adding-a-feature.md"));
        Matcher example = Pattern.compile("CommandType\\.of\\((\\d+),").matcher(page);

        assertThat(example.find()).isTrue();
        assertThat(Features.commands())
                .extracting(CommandType::code)
                .doesNotContain(Integer.parseInt(example.group(1)));
    }
}
