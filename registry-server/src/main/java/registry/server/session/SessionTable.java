package registry.server.session;

import java.util.List;
import java.util.stream.Stream;
import registry.api.HealthCheck;
import registry.api.Session;
import registry.server.state.Deterministic;
import registry.server.state.Keys;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/** The table of sessions, and the operations that invalidate them. */
@Deterministic
public final class SessionTable {
    static final TableDef.SecondaryIndex<SessionRow> BY_NODE =
            new TableDef.SecondaryIndex<>(live -> Keys.fold(live.session().node()));

    public static final TableDef<SessionRow> SESSIONS =
            TableDef.of("sessions", SessionRow.class, live -> live.session().id(), List.of(BY_NODE))
                    .carriedBy(
                            (live, here, into) ->
                                    new SessionRow(
                                            live.session()
                                                    .withIndexes(
                                                            live.session().createIndex(),
                                                            into.index()),
                                            live.graceMillis(),
                                            live.graceMillis() == 0
                                                    ? 0
                                                    : live.deadline() + into.timeShift()),
                            "sessions");

    private SessionTable() {}

    public static boolean lives(Tx tx, String id) {
        return tx.get(SESSIONS, id) != null;
    }

    /** Returns the IDs of the checks whose failure invalidates the session. */
    static Stream<String> checks(Session session) {
        List<Session.ServiceCheck> bound = session.serviceChecks();
        return Stream.concat(
                session.nodeChecks().stream(),
                bound == null ? Stream.empty() : bound.stream().map(Session.ServiceCheck::id));
    }

    public static void nodeGone(Tx tx, String node) {
        List.copyOf(tx.table(SESSIONS).group(BY_NODE, Keys.fold(node)).values())
                .forEach(live -> end(tx, live));
    }

    /** Invalidates the sessions bound to a check that has become critical or was removed. */
    public static void checkLost(Tx tx, HealthCheck check) {
        String id = Keys.fold(check.checkId());
        List.copyOf(tx.table(SESSIONS).group(BY_NODE, Keys.fold(check.node())).values()).stream()
                .filter(live -> checks(live.session()).anyMatch(each -> Keys.fold(each).equals(id)))
                .forEach(live -> end(tx, live));
    }

    static void end(Tx tx, SessionRow live) {
        tx.delete(SESSIONS, live.session().id());
        tx.bumpIndex(SESSIONS.name());
    }
}
