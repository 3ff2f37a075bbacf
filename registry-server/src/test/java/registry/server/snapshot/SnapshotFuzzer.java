package registry.server.snapshot;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import registry.common.task.Clock;
import registry.common.task.VirtualClock;
import registry.server.Corpus;
import registry.server.TestServer;
import registry.server.acl.AclRequestParser;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.state.State;
import registry.server.state.StateCodec;

/**
 * Fuzzes the readers for Raft snapshots and for the archives that {@code snapshot restore} accepts. Both must reject
 * invalid input with an {@link IOException}. A Raft snapshot that is accepted must yield a state that can be serialized
 * and read again.
 */
public final class SnapshotFuzzer {
    private static final StateCodec CODEC = new StateCodec(Fsm.TABLES);

    private SnapshotFuzzer() {}

    public static void fuzzerInitialize() throws IOException {
        try (var test = new TestServer()) {
            test.register("""
                    {"Node": "n", "Address": "a", "Service": {"Service": "s", "Tags": ["t"]},
                     "Checks": [{"Name": "c", "ServiceID": "s", "Output": "down", "Definition": {"TTL": "1s"}}]}
                    """);
            test.put("key", "value");
            test.write("PUT /v1/session/create", "", Map.of("Node", "n", "Checks", List.of()));
            test.write("POST /v1/query", "", Map.of("Name", "q", "Service", Map.of("Service", "s")));
            var log = new LogProposer(test.consensus, (Fsm) test.consensus.applier(), new VirtualClock());
            log.propose(new AclRequestParser(Clock.SYSTEM).initialize("secret"));
            var snapshot = new ByteArrayOutputStream();
            test.consensus.applier().snapshot().writeTo(snapshot);
            Corpus.add(snapshot.toByteArray());
            byte[] archive = Archives.of(read(snapshot.toByteArray()), Fsm.TABLES);
            Corpus.add(new GZIPInputStream(new ByteArrayInputStream(archive)).readAllBytes());
        }
    }

    public static void fuzzerTestOneInput(byte[] input) throws IOException {
        // Compress the input here, so that the gzip checksum does not reject every mutation.
        var archive = new ByteArrayOutputStream();
        try (var gzip = new GZIPOutputStream(archive)) {
            gzip.write(input);
        }
        State state;
        try {
            SnapshotArchive.read(new ByteArrayInputStream(archive.toByteArray()), Fsm.TABLES);
        } catch (IOException expected) {
            // The input is not a valid archive. Continue, because it may still be a valid Raft snapshot.
        }
        try {
            state = read(input);
        } catch (IOException expected) {
            return;
        }
        write(read(write(state)));
    }

    private static State read(byte[] snapshot) throws IOException {
        return CODEC.read(new ByteArrayInputStream(snapshot));
    }

    private static byte[] write(State state) throws IOException {
        var out = new ByteArrayOutputStream();
        CODEC.write(state, out);
        return out.toByteArray();
    }
}
