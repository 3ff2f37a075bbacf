package registry.agent.http.listener;

import org.eclipse.jetty.io.Connection;

/** The accounting of the memory that open connections hold. */
public interface ConnectionMemory extends Connection.Listener {

    /** Adds to a connection's size until it closes. This may close it or other connections. */
    void charge(Connection connection, long bytes);
}
