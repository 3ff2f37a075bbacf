/** The configuration of a server. This package depends on no other server package. */
@NullMarked
package registry.server.config;

import org.jspecify.annotations.NullMarked;
