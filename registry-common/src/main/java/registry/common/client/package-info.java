/** A thin client of the HTTP API. */
@NullMarked
package registry.common.client;

import org.jspecify.annotations.NullMarked;
