/** A minimal client for the HTTP API. */
@NullMarked
package registry.common.client;

import org.jspecify.annotations.NullMarked;
