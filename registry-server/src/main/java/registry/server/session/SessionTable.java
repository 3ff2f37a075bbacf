package registry.server.session;

import java.util.List;
import java.util.stream.Stream;
import registry.api.ApiException;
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
            new TableDef.SecondaryIndex<>(row -> Keys.fold(row.session().node()));

    public static final TableDef<SessionRow> SESSIONS = TableDef.of(
                    "sessions", SessionRow.class, row -> row.session().id(), List.of(BY_NODE))
            .ownedBy(row -> row.session().node())
            .restoredBy(
                    (row, current, offset) -> new SessionRow(
                            row.session().withIndexes(row.session().createIndex(), offset.index()),
                            row.graceMillis(),
                            row.graceMillis() == 0 ? 0 : row.deadline() + offset.timeShift()),
                    "sessions");

    private SessionTable() {}

    public static boolean exists(Tx tx, String id) {
        return tx.get(SESSIONS, id) != null;
    }

    static ApiException notFound(String id) {
        return ApiException.notFound("Session id '" + id + "' not found");
    }

    /** Returns the IDs of the checks whose failure invalidates the session. */
    static Stream<String> checks(Session session) {
        List<Session.ServiceCheck> bound = session.serviceChecks();
        return Stream.concat(
                session.nodeChecks().stream(),
                bound == null ? Stream.empty() : bound.stream().map(Session.ServiceCheck::id));
    }

    public static void invalidateForNode(Tx tx, String node) {
        List.copyOf(tx.table(SESSIONS).group(BY_NODE, Keys.fold(node)).values()).forEach(row -> invalidate(tx, row));
    }

    /** Moves the sessions of a node that was renamed. */
    public static void moveToNode(Tx tx, String oldName, String newName) {
        for (SessionRow row : List.copyOf(
                tx.table(SESSIONS).group(BY_NODE, Keys.fold(oldName)).values())) {
            Session old = row.session();
            Session moved = withNode(old, newName).withIndexes(old.createIndex(), tx.index());
            tx.put(SESSIONS, new SessionRow(moved, row.graceMillis(), row.deadline()));
            tx.bumpIndex(SESSIONS.name());
        }
    }

    static Session withNode(Session session, String node) {
        return new Session(
                session.id(),
                session.name(),
                node,
                session.lockDelay(),
                session.behavior(),
                session.ttl(),
                session.nodeChecks(),
                session.serviceChecks(),
                session.createIndex(),
                session.modifyIndex());
    }

    /** Invalidates the sessions bound to a check that has become critical or was removed. */
    public static void invalidateForCheck(Tx tx, HealthCheck check) {
        String id = Keys.fold(check.checkId());
        List.copyOf(tx.table(SESSIONS).group(BY_NODE, Keys.fold(check.node())).values()).stream()
                .filter(row ->
                        checks(row.session()).anyMatch(each -> Keys.fold(each).equals(id)))
                .forEach(row -> invalidate(tx, row));
    }

    static void invalidate(Tx tx, SessionRow row) {
        tx.delete(SESSIONS, row.session().id());
        tx.bumpIndex(SESSIONS.name());
    }
}
