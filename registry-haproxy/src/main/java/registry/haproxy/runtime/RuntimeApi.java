package registry.haproxy.runtime;

import java.io.IOException;

/** A client for HAProxy's runtime API. See section 9.3 of the HAProxy 2.6 management guide. */
public interface RuntimeApi {
    /**
     * Opens a session with the current worker. A session on the worker's own socket stays connected to the same
     * process, even after a reload has replaced that worker. A session that is relayed through the master can reach a
     * different worker after a reload.
     */
    Session connect() throws IOException;

    interface Session extends AutoCloseable {
        /**
         * Sends one command and blocks until the reply arrives. Returns the reply without surrounding whitespace; an
         * empty reply usually means success.
         *
         * @throws IOException if the process has exited, times out, or closes the connection
         */
        String send(String command) throws IOException;

        /** Returns a numeric field of {@code show info}, or 0 if the field is missing. */
        default long info(String name) throws IOException {
            return field(send("show info"), name);
        }

        /** Returns a field like {@link #info}, from a reply that was already received. */
        static long field(String reply, String name) {
            String info = "\n" + reply + "\n";
            String label = "\n" + name + ": ";
            int start = info.indexOf(label) + label.length();
            return start < label.length()
                    ? 0
                    : Long.parseLong(
                            info.substring(start, info.indexOf('\n', start)).strip());
        }

        @Override
        default void close() {}
    }
}
