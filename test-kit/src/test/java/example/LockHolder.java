package example;

import com.ecwid.consul.ConsulException;
import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.kv.model.PutParams;
import com.ecwid.consul.v1.session.model.NewSession;

/** A worker that must work only while it holds a lock. */
abstract class LockHolder {
    final ConsulClient consul;
    final String session;
    boolean holdsLock;

    LockHolder(ConsulClient consul, String key) {
        this.consul = consul;
        var options = new NewSession();
        options.setTtl("60s");
        options.setLockDelay(15);
        session = consul.sessionCreate(options, QueryParams.DEFAULT).getValue();
        var lock = new PutParams();
        lock.setAcquireSession(session);
        holdsLock = consul.setKVValue(key, "", lock).getValue();
    }

    /** Renews the session, and returns whether the worker may start its next job. */
    abstract boolean mayWork();

    static final class Faulty extends LockHolder {
        Faulty(ConsulClient consul, String key) {
            super(consul, key);
        }

        @Override
        boolean mayWork() {
            try {
                consul.renewSession(session, QueryParams.DEFAULT);
            } catch (ConsulException e) {
                // BUG: assumes that an error is temporary and that the lock is still held.
            }
            return holdsLock;
        }
    }

    static final class Corrected extends LockHolder {
        Corrected(ConsulClient consul, String key) {
            super(consul, key);
        }

        @Override
        boolean mayWork() {
            try {
                consul.renewSession(session, QueryParams.DEFAULT);
            } catch (ConsulException e) {
                holdsLock = false;
            }
            return holdsLock;
        }
    }
}
