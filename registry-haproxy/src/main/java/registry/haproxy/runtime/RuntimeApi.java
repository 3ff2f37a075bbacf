package registry.haproxy.runtime;

import java.io.IOException;

/** HAProxy's runtime API. Source: haproxy 2.6 management guide, 9.3 */
public interface RuntimeApi {
    /** A session with one HAProxy process: the same process answers until it is closed. */
    Session connect() throws IOException;

    interface Session extends AutoCloseable {
        /**
         * Sends one command and returns its reply without the line ends around it; empty is the
         * usual sign of success. May block.
         *
         * @throws IOException when the process is gone, silent, or hangs up
         */
        String send(String command) throws IOException;

        /** A number of {@code show info}; 0 when it is not there. */
        default long info(String name) throws IOException {
            String info = "\n" + send("show info") + "\n";
            String label = "\n" + name + ": ";
            int start = info.indexOf(label) + label.length();
            return start < label.length()
                    ? 0
                    : Long.parseLong(info.substring(start, info.indexOf('\n', start)).strip());
        }

        @Override
        default void close() {}
    }
}
