package registry.server.session;

import java.util.List;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.Session;
import registry.server.catalog.CatalogTable;
import registry.server.state.Op;
import registry.server.state.Tx;

/** What changes sessions. What they held is let go by the state machine in the same command. */
public sealed interface SessionOp<R> extends Op<R> {
    /**
     * Creates a session; the result is its ID.
     *
     * @param graceMillis lifetime without a renewal; 0 is unlimited
     */
    record Create(Session session, long graceMillis) implements SessionOp<String> {
        @Override
        public String apply(Tx tx) {
            if (CatalogTable.node(tx, session.node()) == null) {
                throw ApiException.rejected("Missing node registration");
            }
            SessionTable.checks(session).forEach(id -> requireHealthy(tx, id));
            // A proposal may come twice: the first one counts.
            if (!SessionTable.lives(tx, session.id())) {
                Session created = session.withIndexes(tx.index(), tx.index());
                tx.put(
                        SessionTable.SESSIONS,
                        new SessionRow(created, graceMillis, 0).renewed(tx.time()));
                tx.bumpIndex(SessionTable.SESSIONS.name());
            }
            return session.id();
        }

        private void requireHealthy(Tx tx, String id) {
            HealthCheck check = CatalogTable.check(tx, session.node(), id);
            if (check == null) {
                throw ApiException.rejected("Missing check '" + id + "' registration");
            }
            if (check.status().equals(HealthCheck.CRITICAL)) {
                throw ApiException.rejected("Check '" + id + "' is in critical state");
            }
        }
    }

    /** Ends a session; an unknown one has ended already. */
    record Destroy(String id) implements SessionOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            SessionRow live = tx.get(SessionTable.SESSIONS, id);
            if (live != null) {
                SessionTable.end(tx, live);
            }
            return true;
        }
    }

    /**
     * Gives a session its full time again; its result is the session. No index changes and no query
     * wakes.
     */
    record Renew(String id) implements SessionOp<Session> {
        @Override
        public Session apply(Tx tx) {
            SessionRow live = tx.get(SessionTable.SESSIONS, id);
            if (live == null) {
                throw notFound(id);
            }
            tx.put(SessionTable.SESSIONS, live.renewed(tx.time()));
            return live.session();
        }

        static ApiException notFound(String id) {
            return ApiException.notFound("Session id '" + id + "' not found");
        }
    }

    /** Ends those of the sessions whose TTL has passed; the result is their number. */
    record Expire(List<String> ids) implements SessionOp<Integer> {
        @Override
        public Integer apply(Tx tx) {
            int ended = 0;
            for (String id : ids) {
                SessionRow live = tx.get(SessionTable.SESSIONS, id);
                if (live != null && live.isDue(tx.time())) {
                    SessionTable.end(tx, live);
                    ended++;
                }
            }
            return ended;
        }
    }

    /**
     * Restarts the TTL of every session: a new leader does not know which renewals failed to reach
     * the old one. The result is the number of sessions with a TTL.
     */
    record ResetTtls(long term) implements SessionOp<Integer> {
        @Override
        public Integer apply(Tx tx) {
            List<SessionRow> limited =
                    tx.table(SessionTable.SESSIONS).rows().values().stream()
                            .filter(live -> live.graceMillis() > 0)
                            .toList();
            limited.forEach(live -> tx.put(SessionTable.SESSIONS, live.renewed(tx.time())));
            return limited.size();
        }
    }
}
