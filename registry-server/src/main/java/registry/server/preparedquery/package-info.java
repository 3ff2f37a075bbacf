/** Prepared queries, including their storage, their execution and query templates. */
@NullMarked
package registry.server.preparedquery;

import org.jspecify.annotations.NullMarked;
