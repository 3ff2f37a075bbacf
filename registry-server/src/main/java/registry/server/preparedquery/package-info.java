/** The storage, templates and execution of prepared queries. */
@NullMarked
package registry.server.preparedquery;

import org.jspecify.annotations.NullMarked;
