package registry.server.storage;

import java.io.IOException;

/**
 * An exception indicating that the database is unreadable or has lost acknowledged writes. The message describes the
 * damage. No repair has been attempted.
 */
public final class DamagedDatabaseException extends IOException {
    public DamagedDatabaseException(String message) {
        super(message);
    }

    public DamagedDatabaseException(String message, Throwable cause) {
        super(message, cause);
    }
}
