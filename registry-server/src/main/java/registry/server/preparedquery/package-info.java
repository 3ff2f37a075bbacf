/** Prepared queries: storage, templates, execution. */
@NullMarked
package registry.server.preparedquery;

import org.jspecify.annotations.NullMarked;
