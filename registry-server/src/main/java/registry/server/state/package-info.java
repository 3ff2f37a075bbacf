/** The replicated state: immutable tables, their indexes, and watches for blocking queries. */
@NullMarked
package registry.server.state;

import org.jspecify.annotations.NullMarked;
