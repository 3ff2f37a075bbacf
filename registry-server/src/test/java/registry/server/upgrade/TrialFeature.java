package registry.server.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import registry.common.acl.Authorizer;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.TableSpec;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.Op;
import registry.server.state.ResultType;
import registry.server.state.State;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * A test feature that needs more than the base feature level. It has a table, a command and two routes.
 * {@code FeatureLevelIT} compiles it into a copy of the distribution to simulate a future release.
 */
public final class TrialFeature implements Feature {
    static final int LEVEL = 2;
    static final TableDef<Note> NOTES = TableDef.of("trial-notes", Note.class, Note::key, List.of())
            .sinceLevel(LEVEL)
            .restoredBy((note, _, _) -> note, "trial-notes");

    private static final String PATH = "/v1/trial/";
    private static final List<ServerRoute<Endpoint>> ROUTES =
            List.of(ServerRoute.query(PATH, Endpoint::get), ServerRoute.write("PUT", PATH, Endpoint::put));

    public record Note(String key, String text) {}

    public record PutNote(Note note) implements Op<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            tx.put(NOTES, note);
            tx.bumpIndex(NOTES.name());
            return true;
        }
    }

    private record Endpoint(Proposer proposer) {
        ReadPlan get(ServerRequest request) {
            return ReadPlan.of(NOTES.name(), (state, _) -> state.table(NOTES).below(request.name()));
        }

        ApiResponse put(State state, Authorizer caller, ServerRequest request) {
            var note = new Note(request.name(), new String(request.body(), UTF_8));
            return ApiResponse.json(request, proposer.propose(new PutNote(note)));
        }
    }

    @Override
    public int featureLevel() {
        return LEVEL;
    }

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(TableSpec.hidden(NOTES, MemoryAccounting.untilFull()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(CommandType.of(127, PutNote.class, ResultType.BOOLEAN).sinceLevel(LEVEL));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(ROUTES, server -> new Endpoint(server.requestProposer())));
    }
}
